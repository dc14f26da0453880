//! A time-ordered list of calls and returns that can remove and restore an operation in constant time.

/// The call or the return of the operation with this index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Call(usize),
    Return(usize),
}

/// A position in the list. Position 0 is the sentinel before the first and after the last element.
pub(crate) type Position = usize;

/// A circular doubly linked list.
pub(crate) struct List {
    events: Vec<Event>,
    next: Vec<Position>,
    before: Vec<Position>,
    /// The list positions of each operation's call and return. The position is 0 if the operation has no such event.
    positions: Vec<[Position; 2]>,
}

impl List {
    /// Builds the list from the time-ordered calls and returns of operations `0..operations`.
    pub(crate) fn new(events: Vec<Event>, operations: usize) -> Self {
        let length = events.len() + 1;
        let mut positions = vec![[0; 2]; operations];
        for (position, event) in (1..).zip(&events) {
            match *event {
                Event::Call(op) => positions[op][0] = position,
                Event::Return(op) => positions[op][1] = position,
            }
        }
        let next = (0..length).map(|position| (position + 1) % length).collect();
        let before = (0..length).map(|position| (position + length - 1) % length).collect();
        Self { events, next, before, positions }
    }

    pub(crate) fn first(&self) -> Position {
        self.next[0]
    }

    pub(crate) fn after(&self, position: Position) -> Position {
        self.next[position]
    }

    /// The event at a position, or `None` at the sentinel.
    pub(crate) fn at(&self, position: Position) -> Option<Event> {
        position.checked_sub(1).map(|index| self.events[index])
    }

    /// The position of the operation's call.
    pub(crate) fn call(&self, op: usize) -> Position {
        self.positions[op][0]
    }

    /// Unlinks an operation's call and return.
    pub(crate) fn take(&mut self, op: usize) {
        for position in self.positions[op].into_iter().filter(|position| *position != 0) {
            let (before, next) = (self.before[position], self.next[position]);
            self.next[before] = next;
            self.before[next] = before;
        }
    }

    /// Restores the operation that was removed last.
    pub(crate) fn restore(&mut self, op: usize) {
        for position in self.positions[op].into_iter().rev().filter(|position| *position != 0) {
            let (before, next) = (self.before[position], self.next[position]);
            self.next[before] = position;
            self.before[next] = position;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removed_operations_are_restored_in_order() {
        let events = vec![Event::Call(0), Event::Call(1), Event::Return(0), Event::Return(1)];
        let mut list = List::new(events.clone(), 2);
        let all = |list: &List| {
            let positions = std::iter::successors(Some(list.first()), |position| Some(list.after(*position)));
            positions.map_while(|position| list.at(position)).collect::<Vec<_>>()
        };
        list.take(1);
        assert_eq!(all(&list), [Event::Call(0), Event::Return(0)]);
        list.take(0);
        assert_eq!(all(&list), []);
        list.restore(0);
        list.restore(1);
        assert_eq!(all(&list), events);
        assert_eq!(list.call(1), 2);
    }
}
