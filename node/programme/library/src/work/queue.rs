//! Decides whose task runs next. This module does no IO.

use std::collections::BTreeMap;

/// Each task takes a core, and the streams need the rest.
const SHARED_SLOTS: usize = 2;
/// The last slot is only for a person who has no other, so that long tasks of one person delay nobody else.
const SLOTS_MAX: usize = SHARED_SLOTS + 1;

#[derive(Debug)]
pub(super) struct Entry<T> {
    pub(super) person: String,
    pub(super) is_running: bool,
    pub(super) task: T,
}

/// The running and waiting tasks, by ticket. People take turns, and each person's tasks start in their order.
#[derive(Debug)]
pub(super) struct Queue<T> {
    pub(super) entries: BTreeMap<u64, Entry<T>>,
    /// When each person with a task last started one, or arrived.
    turns: BTreeMap<String, u64>,
    /// Counts tickets and turns.
    clock: u64,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { entries: BTreeMap::new(), turns: BTreeMap::new(), clock: 0 }
    }
}

impl<T> Queue<T> {
    /// Adds a task, and returns its ticket.
    pub(super) fn add(&mut self, person: &str, task: T) -> u64 {
        self.clock += 1;
        let ticket = self.clock;
        self.turns.entry(person.to_owned()).or_insert(ticket);
        self.entries.insert(ticket, Entry { person: person.to_owned(), is_running: false, task });
        self.fill_slots();
        ticket
    }

    pub(super) fn remove(&mut self, ticket: u64) {
        self.entries.remove(&ticket);
        self.turns.retain(|person, _| self.entries.values().any(|entry| entry.person == *person));
        self.fill_slots();
    }

    pub(super) fn is_running(&self, ticket: u64) -> bool {
        self.entries.get(&ticket).is_some_and(|entry| entry.is_running)
    }

    fn fill_slots(&mut self) {
        while let Some(entry) = self.next().and_then(|ticket| self.entries.get_mut(&ticket)) {
            self.clock += 1;
            entry.is_running = true;
            self.turns.insert(entry.person.clone(), self.clock);
        }
    }

    fn next(&self) -> Option<u64> {
        let running = Vec::from_iter(self.entries.values().filter(|it| it.is_running).map(|it| &it.person));
        let rank = |(ticket, entry): (&u64, &Entry<T>)| {
            let own_slots = running.iter().filter(|person| ***person == entry.person).count();
            (own_slots, self.turns.get(&entry.person).copied(), *ticket)
        };
        let (own_slots, _, ticket) = self.entries.iter().filter(|(_, it)| !it.is_running).map(rank).min()?;
        (running.len() < if own_slots == 0 { SLOTS_MAX } else { SHARED_SLOTS }).then_some(ticket)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn running(queue: &Queue<()>) -> String {
        queue.entries.values().filter(|it| it.is_running).map(|it| it.person.as_str()).collect()
    }

    #[test]
    fn long_tasks_of_one_person_delay_nobody_else() {
        let mut queue = Queue::default();
        let tickets = ["a", "a", "a", "a"].map(|person| queue.add(person, ()));
        assert_eq!(running(&queue), "aa");
        let other = queue.add("b", ());
        assert_eq!(running(&queue), "aab");
        queue.remove(other);
        assert_eq!(running(&queue), "aa");
        queue.remove(tickets[0]);
        assert!(queue.is_running(tickets[2]) && !queue.is_running(tickets[3]));
    }

    #[test]
    fn people_take_turns_when_there_are_more_of_them_than_slots() {
        let (mut queue, mut order) = (Queue::default(), String::new());
        for person in ["a", "b", "c", "d", "e"] {
            (0..4).for_each(|_| _ = queue.add(person, ()));
        }
        let mut started = Vec::new();
        while !queue.entries.is_empty() {
            let new =
                Vec::from_iter(queue.entries.keys().filter(|it| queue.is_running(**it) && !started.contains(*it)));
            started.extend(new);
            assert!(started.len() <= SLOTS_MAX);
            let ticket = started.remove(0);
            order += &queue.entries[&ticket].person;
            queue.remove(ticket);
        }
        // The first four start before the others arrive. Then each person gets one task in each round.
        assert_eq!(order, ["aabc", "abdec", "abdec", "bdec", "de"].concat());
        assert!(queue.turns.is_empty());
    }
}
