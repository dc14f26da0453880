//! Writes a whole database in one pass, page by page.

use super::{
    page::{
        BUCKET_BYTES, FREELIST, HEADER_BYTES, MAGIC, META, META_BYTES, PAGE_BYTES, VERSION, checksum, put_header,
        to_u32,
    },
    tree::{Pairs, Tree},
};

/// The number of meta pages. As in a new bbolt database, they have the transaction ids 0 and 1.
const METAS: u64 = 2;
/// The free list follows the meta pages and is always empty.
const FREELIST_PAGE: u64 = METAS;

/// An iterator over the pages of a database, in file order. Each page is serialized on demand.
pub(crate) struct Writer {
    buckets: Vec<Tree>,
    root: Tree,
    pages: u64,
    metas_written: u64,
    /// The index of the bucket being written. `cursor` is the position within that bucket.
    bucket: usize,
    cursor: (usize, usize),
}

impl Writer {
    /// The transaction id of a written file. A higher id shows that another program has modified the file since.
    pub(crate) const TRANSACTION: u64 = METAS - 1;

    /// Plans a database with these buckets. Their names must be unique.
    #[must_use]
    pub(crate) fn new(mut buckets: Vec<(&str, Pairs)>) -> Self {
        buckets.sort_by_key(|(name, _)| *name);
        let (mut pages, mut names) = (FREELIST_PAGE + 1, Vec::new());
        let mut trees = Vec::with_capacity(buckets.len());
        for (name, pairs) in buckets {
            let tree = Tree::new(pairs, false, &mut pages);
            let mut value = Vec::with_capacity(BUCKET_BYTES);
            value.extend(tree.root().to_le_bytes());
            value.resize(BUCKET_BYTES, 0);
            names.push((name.as_bytes().to_vec(), value));
            trees.push(tree);
        }
        let root = Tree::new(Box::new(names), true, &mut pages);
        Self { buckets: trees, root, pages, metas_written: 0, bucket: 0, cursor: (0, 0) }
    }

    /// The size of the whole file.
    #[must_use]
    pub(crate) fn bytes(&self) -> u64 {
        self.pages * PAGE_BYTES as u64
    }

    fn meta(&self, number: u64) -> Vec<u8> {
        let mut meta = Vec::with_capacity(PAGE_BYTES);
        meta.extend([MAGIC, VERSION, to_u32(PAGE_BYTES), 0].map(u32::to_le_bytes).as_flattened());
        // The root's sequence counter is 0. The page number doubles as the transaction id.
        meta.extend([self.root.root(), 0, FREELIST_PAGE, self.pages, number].map(u64::to_le_bytes).as_flattened());
        debug_assert_eq!(meta.len(), META_BYTES);
        meta.extend(checksum(&meta).to_le_bytes());
        let mut page = Vec::with_capacity(PAGE_BYTES);
        put_header(&mut page, number, META, 0, 0);
        page.extend(meta);
        page.resize(PAGE_BYTES, 0);
        page
    }
}

impl Iterator for Writer {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        if self.metas_written < METAS {
            self.metas_written += 1;
            return Some(self.meta(self.metas_written - 1));
        }
        if self.metas_written == METAS {
            self.metas_written += 1;
            let mut page = Vec::with_capacity(PAGE_BYTES);
            put_header(&mut page, FREELIST_PAGE, FREELIST, 0, 0);
            page.resize(PAGE_BYTES, 0);
            debug_assert!(page.len() > HEADER_BYTES);
            return Some(page);
        }
        while let Some(bucket) = self.buckets.get(self.bucket) {
            if let Some(page) = bucket.page(&mut self.cursor) {
                return Some(page);
            }
            self.bucket += 1;
            self.cursor = (0, 0);
        }
        self.root.page(&mut self.cursor)
    }
}
