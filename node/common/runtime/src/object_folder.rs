//! A folder that holds a backup's objects. radioctl and the daemon both write it. All functions block.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind, Read, Write},
    os::unix::fs::DirBuilderExt,
    path::{Component, Path, PathBuf},
};

use crate::atomic_file::{self, Options};

/// Maximum size of an object. It is several times the size of the largest one that a node writes.
pub const OBJECT_BYTES_MAX: u64 = 128 << 20;
/// radioctl and the daemon pass an object to each other in chunks of this size.
pub const CHUNK_BYTES: usize = 256 << 10;

/// Objects as files below a root. A key is a relative path. Errors name the path.
#[derive(Clone, Debug)]
pub struct ObjectFolder(pub PathBuf);

/// A name in a folder, with the size of the file, or `None` for a subfolder.
pub type Entry = (String, Option<u64>);

impl ObjectFolder {
    fn with<T>(&self, key: &str, work: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
        if !Path::new(key).components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(io::Error::new(ErrorKind::InvalidInput, format!("{key:?} is not a valid name for an object")));
        }
        let path = self.0.join(key);
        work(&path).map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
    }

    /// Lists one level of a folder. A folder that does not exist is empty.
    pub fn list(&self, folder: &str) -> io::Result<Vec<Entry>> {
        self.with(folder, |path| {
            let entries = match fs::read_dir(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
                entries => entries?,
            };
            let describe = |entry: io::Result<fs::DirEntry>| {
                let entry = entry?;
                let metadata = fs::metadata(entry.path())?;
                Ok((entry.file_name().to_string_lossy().into_owned(), (!metadata.is_dir()).then_some(metadata.len())))
            };
            entries.map(describe).collect()
        })
    }

    pub fn get(&self, key: &str) -> io::Result<Vec<u8>> {
        self.with(key, |path| {
            let file = File::open(path)?;
            let bytes = file.metadata()?.len();
            if bytes > OBJECT_BYTES_MAX {
                return Err(ErrorKind::FileTooLarge.into());
            }
            let mut data = Vec::with_capacity(bytes as usize);
            file.take(OBJECT_BYTES_MAX).read_to_end(&mut data)?;
            Ok(data)
        })
    }

    /// Creates or replaces an object atomically, after reading it back. Only the owner can read it, because a backup
    /// holds secrets and private audio.
    pub fn put(&self, key: &str, data: &[u8]) -> io::Result<()> {
        self.with(key, |path| {
            DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(&self.0))?;
            atomic_file::replace_with(path, Options::PRIVATE, &mut |file| {
                file.write_all(data)?;
                compare(file.read_back()?, data)
            })
        })
    }

    /// Deletes an object if it exists, and its folder if that is then empty.
    pub fn delete(&self, key: &str) -> io::Result<()> {
        self.with(key, |path| {
            let folder = path.parent().filter(|folder| *folder != self.0);
            match fs::remove_file(path).and_then(|()| folder.map_or(Ok(()), fs::remove_dir)) {
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::DirectoryNotEmpty) => Ok(()),
                result => result,
            }
        })
    }
}

fn compare(mut file: File, data: &[u8]) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    for expected in data.chunks(buffer.len()) {
        file.read_exact(&mut buffer[..expected.len()])?;
        if buffer[..expected.len()] != *expected {
            return Err(io::Error::other("the disk returns other data than was written"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn objects_are_private_and_stay_below_the_root() {
        let root = tempfile::tempdir().unwrap();
        let folder = ObjectFolder(root.path().join("backup"));
        assert_eq!(folder.list("a").unwrap(), []);
        folder.put("a/b/c", b"one").unwrap();
        assert_eq!(folder.list("a").unwrap(), [("b".to_owned(), None)]);
        assert_eq!(folder.list("a/b").unwrap(), [("c".to_owned(), Some(3))]);
        assert_eq!(folder.get("a/b/c").unwrap(), b"one");
        assert_eq!(fs::metadata(folder.0.join("a/b/c")).unwrap().permissions().mode() & 0o777, 0o600);
        for key in ["../x", "/x", "a/../../x"] {
            assert_eq!(folder.put(key, b"").unwrap_err().kind(), ErrorKind::InvalidInput);
        }
        folder.delete("a/b/c").unwrap();
        folder.delete("a/b/c").unwrap();
        assert_eq!(folder.list("a").unwrap(), []);
    }
}
