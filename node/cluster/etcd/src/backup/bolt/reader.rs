//! Reads a database from untrusted bytes. Every offset is bounds-checked, and a traversal visits at most as many pages
//! as the file has.

use super::page::{
    BRANCH, BUCKET_BYTES, ELEMENT_BYTES, HEADER_BYTES, IS_BUCKET, LEAF, MAGIC, META_BYTES, VERSION, checksum,
};

/// The accepted page sizes. bbolt uses the page size of the system that wrote the database.
const PAGE_BYTES: [usize; 7] = [1 << 10, 2 << 10, 4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10];

/// The maximum tree depth. Even with two children per branch, a deeper tree would need more pages than can exist.
const LEVELS_MAX: usize = 64;

/// Why a database cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoltError {
    /// The file is not a bbolt database, or both of its meta pages are corrupt.
    #[error("not a bbolt database")]
    NotBolt,
    /// The file is shorter than its meta page says.
    #[error("the database is truncated: {found} of {wanted} bytes are present")]
    Truncated {
        /// The actual size in bytes.
        found: u64,
        /// The expected size in bytes.
        wanted: u64,
    },
    /// A page has invalid contents.
    #[error("database page {page} is corrupt")]
    Page {
        /// The number of the corrupt page.
        page: u64,
    },
}

/// A read-only view of a database in memory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a> {
    file: &'a [u8],
    page_bytes: usize,
    root: u64,
    pages: u64,
    transaction: u64,
}

/// A named collection of key-value pairs in a database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bucket<'a> {
    reader: Reader<'a>,
    root: Page<'a>,
}

#[derive(Clone, Copy, Debug)]
struct Page<'a> {
    /// The page number, used only in error messages.
    number: u64,
    bytes: &'a [u8],
    is_leaf: bool,
    count: usize,
}

/// A key-value pair in a leaf page.
struct Element<'a> {
    flags: u32,
    key: &'a [u8],
    value: &'a [u8],
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..)?.first_chunk().map(|bytes| u16::from_le_bytes(*bytes))
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..)?.first_chunk().map(|bytes| u32::from_le_bytes(*bytes))
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at..)?.first_chunk().map(|bytes| u64::from_le_bytes(*bytes))
}

fn usize_at(bytes: &[u8], at: usize) -> Option<usize> {
    usize::try_from(u32_at(bytes, at)?).ok()
}

/// The `length` bytes at offset `at`, if they are in bounds.
fn slice_at(bytes: &[u8], at: usize, length: usize) -> Option<&[u8]> {
    bytes.get(at..at.checked_add(length)?)
}

impl<'a> Reader<'a> {
    /// Reads the meta pages of a database. Any bytes after the last page are ignored.
    ///
    /// # Errors
    /// [`BoltError`] if neither meta page is valid or the file is truncated.
    pub(crate) fn new(file: &'a [u8]) -> Result<Self, BoltError> {
        // The second meta page starts one page into the file. The first meta page, which gives the page size, may be
        // corrupt, so try every page size.
        let offsets = std::iter::once(0).chain(PAGE_BYTES);
        let metas = offsets.filter_map(|at| Self::meta(file, at));
        let reader = metas.max_by_key(|reader| reader.transaction).ok_or(BoltError::NotBolt)?;
        let (found, wanted) = (file.len() as u64, reader.pages.saturating_mul(reader.page_bytes as u64));
        if found < wanted { Err(BoltError::Truncated { found, wanted }) } else { Ok(reader) }
    }

    fn meta(file: &'a [u8], at: usize) -> Option<Self> {
        let meta = slice_at(file, at.checked_add(HEADER_BYTES)?, META_BYTES + 8)?;
        let page_bytes = usize_at(meta, 8)?;
        let is_valid = u32_at(meta, 0)? == MAGIC
            && u32_at(meta, 4)? == VERSION
            && u64_at(meta, META_BYTES)? == checksum(&meta[..META_BYTES])
            && PAGE_BYTES.contains(&page_bytes)
            && (at == 0 || at == page_bytes);
        let (root, pages, transaction) = (u64_at(meta, 16)?, u64_at(meta, 40)?, u64_at(meta, 48)?);
        is_valid.then_some(Self { file, page_bytes, root, pages, transaction })
    }

    /// The id of the last transaction that wrote the database.
    #[must_use]
    pub(crate) fn transaction(&self) -> u64 {
        self.transaction
    }

    /// The total size of all pages.
    #[must_use]
    pub(crate) fn bytes(&self) -> u64 {
        self.pages * self.page_bytes as u64
    }

    /// Looks up a top-level bucket by name.
    ///
    /// # Errors
    /// [`BoltError`] if a page is corrupt.
    pub(crate) fn bucket(&self, name: &str) -> Result<Option<Bucket<'a>>, BoltError> {
        let root = Bucket { reader: *self, root: self.page(self.root)? };
        for element in root.elements() {
            let Element { flags, key, value } = element?;
            if key == name.as_bytes() && flags & IS_BUCKET != 0 {
                return self.bucket_of(value).map(Some);
            }
        }
        Ok(None)
    }

    fn bucket_of(&self, value: &'a [u8]) -> Result<Bucket<'a>, BoltError> {
        let damaged = BoltError::Page { page: self.root };
        let root = match u64_at(value, 0).filter(|_| value.len() >= BUCKET_BYTES).ok_or(damaged.clone())? {
            0 => Page::new(0, &value[BUCKET_BYTES..]).ok_or(damaged)?,
            page => self.page(page)?,
        };
        Ok(Bucket { reader: *self, root })
    }

    fn page(&self, number: u64) -> Result<Page<'a>, BoltError> {
        let read = || {
            let at = usize::try_from(number).ok()?.checked_mul(self.page_bytes)?;
            let pages = usize_at(self.file, at.checked_add(12)?)?.checked_add(1)?;
            Page::new(number, slice_at(self.file, at, pages.checked_mul(self.page_bytes)?)?)
        };
        read().filter(|_| number < self.pages).ok_or(BoltError::Page { page: number })
    }
}

impl<'a> Page<'a> {
    fn new(number: u64, bytes: &'a [u8]) -> Option<Self> {
        let (kind, count) = (u16_at(bytes, 8)?, usize::from(u16_at(bytes, 10)?));
        let is_leaf = kind & LEAF != 0;
        (is_leaf || kind & BRANCH != 0).then_some(Self { number, bytes, is_leaf, count })
    }

    /// The pair at `index` of a leaf page.
    fn element(&self, index: usize) -> Option<Element<'a>> {
        let at = HEADER_BYTES + index * ELEMENT_BYTES;
        let field = |offset| usize_at(self.bytes, at + offset);
        let (key_at, key, value) = (at.checked_add(field(4)?)?, field(8)?, field(12)?);
        let key_bytes = slice_at(self.bytes, key_at, key)?;
        Some(Element {
            flags: u32_at(self.bytes, at)?,
            key: key_bytes,
            value: slice_at(self.bytes, key_at + key, value)?,
        })
    }

    /// The child page number at `index` of a branch page.
    fn child(&self, index: usize) -> Option<u64> {
        u64_at(self.bytes, HEADER_BYTES + index * ELEMENT_BYTES + 8)
    }
}

impl<'a> Bucket<'a> {
    /// Iterates over the pairs in key order. Nested buckets are skipped.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = Result<(&'a [u8], &'a [u8]), BoltError>> + use<'a> {
        self.elements().filter_map(|element| match element {
            Ok(Element { flags, key, value }) => (flags & IS_BUCKET == 0).then_some(Ok((key, value))),
            Err(damage) => Some(Err(damage)),
        })
    }

    fn elements(&self) -> Elements<'a> {
        Elements { reader: self.reader, stack: vec![(self.root, 0)], pages_left: self.reader.pages }
    }
}

/// Depth-first iterator over a tree. It ends after the first error.
struct Elements<'a> {
    reader: Reader<'a>,
    /// The path from the root, with the index of the next element in each page.
    stack: Vec<(Page<'a>, usize)>,
    /// How many more pages may be visited. This ends the traversal of a cyclic tree.
    pages_left: u64,
}

impl<'a> Elements<'a> {
    fn step(&mut self) -> Result<Option<Element<'a>>, BoltError> {
        while let Some((page, next)) = self.stack.last_mut() {
            if *next >= page.count {
                self.stack.pop();
                continue;
            }
            let (page, index) = (*page, *next);
            *next += 1;
            let damaged = BoltError::Page { page: page.number };
            if page.is_leaf {
                return page.element(index).map(Some).ok_or(damaged);
            }
            let child = page.child(index).ok_or(damaged.clone())?;
            self.pages_left =
                self.pages_left.checked_sub(1).filter(|_| self.stack.len() < LEVELS_MAX).ok_or(damaged)?;
            self.stack.push((self.reader.page(child)?, 0));
        }
        Ok(None)
    }
}

impl<'a> Iterator for Elements<'a> {
    type Item = Result<Element<'a>, BoltError>;

    fn next(&mut self) -> Option<Self::Item> {
        let element = self.step().transpose();
        if matches!(element, Some(Err(_))) {
            self.stack.clear();
        }
        element
    }
}
