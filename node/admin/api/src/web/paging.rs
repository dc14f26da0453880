//! Splits lists into pages.
//!
//! A cursor holds the position of a page's last item and a hash of its key. The next page starts after that item,
//! wherever it is by then, so adding or deleting earlier items neither repeats nor skips any. If the item itself is
//! gone, the next page starts at its former position.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Problem;

const DEFAULT_LIMIT: usize = 100;
/// Maximum number of items in a page: all mounts of a large cluster.
const LIMIT_MAX: usize = 1_000;

/// The query parameters of every list.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Paging {
    /// The maximum number of items.
    #[param(minimum = 1, maximum = 1000, default = 100)]
    limit: Option<usize>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
}

/// One page of a list.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Page<T> {
    pub(crate) items: Vec<T>,
    /// The `cursor` of the next page. Null on the last page.
    #[schema(required)]
    pub(crate) next_cursor: Option<String>,
    /// The number of items on all pages.
    pub(crate) total: usize,
}

impl<T> Page<T> {
    /// The page of the items that a service returned for [`Paging::window`].
    pub(crate) fn of_window(items: Vec<T>, offset: u32, total: u32) -> Self {
        let (end, total) = ((offset as usize).saturating_add(items.len()), total as usize);
        Self { next_cursor: (!items.is_empty() && end < total).then(|| format!("{}-0", end - 1)), items, total }
    }
}

fn hash(key: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

impl Paging {
    /// Selects the requested page. `key` identifies an item. If the order changes often, give all items the same key:
    /// pages then go by position alone.
    pub(crate) fn page<T>(&self, mut items: Vec<T>, key: fn(&T) -> String) -> Result<Page<T>, Problem> {
        let total = items.len();
        let (start, end, next_cursor) = self.bounds(total, &|index| items.get(index).map(|item| hash(&key(item))))?;
        items.truncate(end);
        items.drain(..start);
        Ok(Page { items, next_cursor, total })
    }

    /// The offset and the limit, for a list that its service splits by position. See [`Page::of_window`].
    pub(crate) fn window(&self) -> Result<(u32, u32), Problem> {
        let offset = self.cursor()?.map_or(0, |(position, _)| position.saturating_add(1));
        Ok((u32::try_from(offset).unwrap_or(u32::MAX), self.limit()? as u32))
    }

    fn limit(&self) -> Result<usize, Problem> {
        let limit = Some(self.limit.unwrap_or(DEFAULT_LIMIT)).filter(|limit| (1..=LIMIT_MAX).contains(limit));
        limit.ok_or_else(|| Problem::invalid(format!("limit must be between 1 and {LIMIT_MAX}")))
    }

    fn cursor(&self) -> Result<Option<(usize, u64)>, Problem> {
        let invalid = || Problem::invalid("invalid cursor; pass the next_cursor of the previous page");
        let given = self.cursor.as_deref().filter(|cursor| !cursor.is_empty());
        given.map(|cursor| parse_cursor(cursor).ok_or_else(invalid)).transpose()
    }

    fn bounds(
        &self,
        total: usize,
        hash_at: &dyn Fn(usize) -> Option<u64>,
    ) -> Result<(usize, usize, Option<String>), Problem> {
        let limit = self.limit()?;
        let start = self.cursor()?.map_or(0, |(position, hash)| {
            let found = std::iter::once(position).chain(0..total).find(|index| hash_at(*index) == Some(hash));
            found.map_or(position.min(total), |index| index + 1)
        });
        let end = total.min(start + limit);
        let cursor = || hash_at(end - 1).map(|hash| format!("{}-{hash:x}", end - 1));
        Ok((start, end, if end < total { cursor() } else { None }))
    }
}

fn parse_cursor(cursor: &str) -> Option<(usize, u64)> {
    let (position, hash) = cursor.split_once('-')?;
    Some((position.parse().ok()?, u64::from_str_radix(hash, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(items: &str, limit: usize, cursor: Option<&str>) -> Result<Page<char>, Problem> {
        Paging { limit: Some(limit), cursor: cursor.map(Into::into) }.page(items.chars().collect(), char::to_string)
    }

    #[test]
    fn next_page_follows_the_last_item_when_the_list_changes() {
        let first = page("bcdef", 2, None).unwrap();
        assert_eq!((first.items, first.total), (vec!['b', 'c'], 5));
        for changed in ["bcdef", "abcdef", "cdef", "bdef"] {
            assert_eq!(page(changed, 2, first.next_cursor.as_deref()).unwrap().items, ['d', 'e'], "{changed}");
        }
        let last = page("bcde", 2, first.next_cursor.as_deref()).unwrap();
        assert_eq!(last.next_cursor, None);
        assert!(page("", 2, first.next_cursor.as_deref()).unwrap().items.is_empty());
    }

    #[test]
    fn windows_follow_each_other() {
        let window = |cursor| Paging { limit: Some(2), cursor }.window().unwrap();
        assert_eq!(window(None), (0, 2));
        assert_eq!(window(Page::of_window(vec!['c', 'd'], 2, 5).next_cursor), (4, 2));
        assert_eq!(Page::of_window(vec!['e'], 4, 5).next_cursor, None);
        assert_eq!(window(Some(format!("{}-0", usize::MAX))), (u32::MAX, 2));
    }

    #[test]
    fn invalid_limits_and_cursors_are_rejected() {
        assert!(page("ab", 0, None).is_err() && page("ab", LIMIT_MAX + 1, None).is_err());
        assert!(page("ab", 1, Some("x")).is_err() && page("ab", 1, Some("1-x")).is_err());
        assert!(page("ab", 1, Some(&format!("{}-0", usize::MAX))).unwrap().items.is_empty());
    }
}
