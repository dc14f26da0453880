//! Parses the output of `mariadb-dump` as a stream.
//!
//! The program escapes line breaks in strings. A statement therefore ends at the first line that ends with a semicolon,
//! and an unwanted table can be skipped without parsing its values.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read},
};

use crate::{Error, row::Row};

/// The longest value. It is the size of MariaDB's largest packet by default.
const VALUE_BYTES_MAX: usize = 16 << 20;
/// The most text in one row.
const ROW_BYTES_MAX: usize = 4 * VALUE_BYTES_MAX;
/// Of a line outside the rows, only this much is examined.
const LINE_BYTES_MAX: usize = 1_024;
/// MariaDB's limit.
const COLUMNS_MAX: usize = 4_096;
const BUFFER_BYTES: usize = 64 << 10;
const LAST_LINE: &str = "-- Dump completed";

/// Receives the contents of a dump.
pub(crate) trait Tables {
    /// Called for each statement that inserts rows. Returns whether they are parsed.
    fn begin(&mut self, table: &str) -> bool;
    fn row(&mut self, table: &str, row: &Row<'_>) -> Result<(), Error>;
}

pub(crate) fn read(dump: impl Read, tables: &mut impl Tables) -> Result<(), Error> {
    let mut parser = Parser { input: BufReader::with_capacity(BUFFER_BYTES, dump), line: 1, row_bytes: 0 };
    let (mut created, mut is_complete) = (None, false);
    while parser.peek()?.is_some() {
        let head = parser.text_until(b"(\n")?;
        if head.starts_with("CREATE TABLE") {
            created = Some((quoted_name(&head).to_owned(), parser.declared_columns()?));
            is_complete = false;
        } else if head.starts_with("INSERT ") {
            let table = quoted_name(&head);
            let declared = created.as_ref().filter(|(name, _)| name == table).map(|(_, columns)| columns);
            if !tables.begin(table) {
                parser.skip_statement()?;
            } else if !head.contains(" VALUES") {
                let columns = parser.listed_columns()?;
                parser.rows(table, &columns, tables)?;
            } else {
                let columns = declared.ok_or_else(|| parser.error("rows come before their CREATE TABLE"))?;
                parser.rows(table, columns, tables)?;
            }
            is_complete = false;
        } else {
            is_complete |= head.starts_with(LAST_LINE);
            parser.skip_line()?;
        }
    }
    if is_complete { Ok(()) } else { Err(parser.error("the dump ends early")) }
}

fn quoted_name(text: &str) -> &str {
    text.split('`').nth(1).unwrap_or_default()
}

/// The position of each column in a row.
pub(crate) type Columns = BTreeMap<String, usize>;

struct Parser<R> {
    input: BufReader<R>,
    line: u64,
    row_bytes: usize,
}

impl<R: Read> Parser<R> {
    fn error(&self, reason: &str) -> Error {
        Error::Damaged(format!("db.sql, line {}: {reason}", self.line))
    }

    fn peek(&mut self) -> Result<Option<u8>, Error> {
        Ok(self.input.fill_buf()?.first().copied())
    }

    fn next(&mut self) -> Result<u8, Error> {
        let byte = self.peek()?.ok_or_else(|| self.error("the dump ends early"))?;
        self.input.consume(1);
        self.line += u64::from(byte == b'\n');
        Ok(byte)
    }

    fn next_visible(&mut self) -> Result<u8, Error> {
        loop {
            let byte = self.next()?;
            if !byte.is_ascii_whitespace() {
                return Ok(byte);
            }
        }
    }

    /// Reads up to one of `ends`, which stays unread.
    fn text_until(&mut self, ends: &[u8]) -> Result<String, Error> {
        let mut text = Vec::new();
        while self.peek()?.is_some_and(|byte| !ends.contains(&byte)) {
            let byte = self.next()?;
            if text.len() < LINE_BYTES_MAX {
                text.push(byte);
            }
        }
        Ok(String::from_utf8_lossy(&text).into_owned())
    }

    /// Returns the last visible byte of the skipped text.
    fn skip_line(&mut self) -> Result<Option<u8>, Error> {
        let mut last = None;
        loop {
            let buffer = self.input.fill_buf()?;
            let (length, end) = (buffer.len(), memchr::memchr(b'\n', buffer));
            last = buffer[..end.unwrap_or(length)].trim_ascii_end().last().copied().or(last);
            self.input.consume(end.map_or(length, |end| end + 1));
            if end.is_some() || length == 0 {
                self.line += u64::from(end.is_some());
                return Ok(last);
            }
        }
    }

    fn skip_statement(&mut self) -> Result<(), Error> {
        while self.peek()?.is_some() && self.skip_line()? != Some(b';') {}
        Ok(())
    }

    /// Reads the rest of a `CREATE TABLE`, which has one column per line.
    fn declared_columns(&mut self) -> Result<Columns, Error> {
        let mut columns = Columns::new();
        while self.skip_line()? != Some(b';') && self.peek()?.is_some() {
            let line = self.text_until(b"\n")?;
            if line.starts_with(')') {
                break;
            } else if line.trim_start().starts_with('`') {
                self.add_column(&mut columns, &line)?;
            }
        }
        Ok(columns)
    }

    /// Reads the names that `--complete-insert` puts before the rows.
    fn listed_columns(&mut self) -> Result<Columns, Error> {
        let mut columns = Columns::new();
        while self.next()? != b')' {
            let name = self.text_until(b",)")?;
            self.add_column(&mut columns, &name)?;
        }
        self.text_until(b"(")?;
        Ok(columns)
    }

    fn add_column(&self, columns: &mut Columns, text: &str) -> Result<(), Error> {
        if columns.len() == COLUMNS_MAX || columns.insert(quoted_name(text).into(), columns.len()).is_some() {
            return Err(self.error("a table has too many columns, or two with one name"));
        }
        Ok(())
    }

    fn rows(&mut self, table: &str, columns: &Columns, tables: &mut impl Tables) -> Result<(), Error> {
        let mut values = Vec::new();
        loop {
            if self.next_visible()? != b'(' {
                return Err(self.error("expected a row"));
            }
            values.clear();
            self.row_bytes = 0;
            let mut separator = b',';
            while separator == b',' && values.len() < columns.len() {
                values.push(self.value()?);
                separator = self.next_visible()?;
            }
            if separator != b')' || values.len() != columns.len() {
                return Err(self.error(&format!("a row of {table} does not match the table's columns")));
            }
            tables.row(table, &Row { columns, values: &values })?;
            match self.next_visible()? {
                b',' => {}
                b';' => return Ok(()),
                _ => return Err(self.error("expected another row, or the end of the statement")),
            }
        }
    }

    /// `None` stands for `NULL`. Numbers stay text.
    fn value(&mut self) -> Result<Option<String>, Error> {
        // MySQL writes `_binary` before some strings.
        let bare = self.text_until(b",)'\n")?;
        let value = match self.peek()? {
            Some(b'\'') => Some(self.string()?),
            _ => Some(bare.trim().to_owned()).filter(|text| text != "NULL"),
        };
        self.row_bytes += value.as_ref().map_or(0, String::len);
        if self.row_bytes > ROW_BYTES_MAX {
            return Err(Error::TooLarge(format!("a row in line {} of db.sql exceeds 64 MiB", self.line)));
        }
        Ok(value)
    }

    fn string(&mut self) -> Result<String, Error> {
        self.next()?;
        let mut text = Vec::new();
        while text.len() <= VALUE_BYTES_MAX {
            let byte = match self.next()? {
                b'\\' => unescape(self.next()?),
                b'\'' if self.peek()? == Some(b'\'') => self.next()?,
                b'\'' => return Ok(String::from_utf8_lossy(&text).into_owned()),
                byte => byte,
            };
            text.push(byte);
        }
        Err(Error::TooLarge(format!("a value in line {} of db.sql exceeds 16 MiB", self.line)))
    }
}

fn unescape(byte: u8) -> u8 {
    match byte {
        b'0' => 0,
        b'b' => 8,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'Z' => 0x1a,
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The column `b` of each row of the table `t`.
    impl Tables for Vec<String> {
        fn begin(&mut self, table: &str) -> bool {
            table == "t"
        }

        fn row(&mut self, _: &str, row: &Row<'_>) -> Result<(), Error> {
            self.push(row.text("b"));
            Ok(())
        }
    }

    const TABLE: &str = "CREATE TABLE `t` (\n  `a` int,\n  `b` text COMMENT 'x (y);',\n  KEY `k` (`a`)\n) X=1;\n";

    fn parse(statements: &str) -> Result<Vec<String>, String> {
        let mut values = Vec::new();
        let dump = format!("{TABLE}{statements}\n-- Dump completed on 2027-01-01\n");
        read(dump.as_bytes(), &mut values).map_err(|error| error.to_string())?;
        Ok(values)
    }

    #[test]
    fn rows_are_read_in_every_layout() {
        for statements in [
            "INSERT INTO `t` VALUES\n(1,'x'),\n(2,NULL),\n(3,-1.5);",
            "INSERT INTO `t` VALUES (1,'x'),(2,NULL),(3,-1.5);",
            "INSERT INTO `t` VALUES (1, _binary 'x');\r\nINSERT INTO `t` VALUES (2,''),(3,-1.5);\r",
            "INSERT INTO `t` (`b`, `new`) VALUES ('x',1),(NULL,2),(-1.5,3);",
        ] {
            assert_eq!(parse(statements).unwrap(), ["x", "", "-1.5"], "{statements}");
        }
    }

    #[test]
    fn strings_keep_every_character() {
        let found = parse(r#"INSERT INTO `t` VALUES (1,'It\'s ''a'' \"b\"),(\\\n;\0 夜'),(2,'NULL');"#).unwrap();
        assert_eq!(found, ["It's 'a' \"b\"),(\\\n;\0 夜", "NULL"]);
    }

    #[test]
    fn text_in_a_skipped_table_is_no_statement() {
        let long = "x".repeat(3 * BUFFER_BYTES);
        let other = format!("INSERT INTO `u` VALUES\n(1,'a;'),\n(2,'{long});\\nINSERT INTO `t` VALUES (9,9);');");
        assert_eq!(parse(&format!("{other}\nINSERT INTO `t` VALUES (1,2);")).unwrap(), ["2"]);
    }

    #[test]
    fn wrong_row_is_reported_with_its_line() {
        for row in ["(1)", "(1,2,3)", "(1,'a'b)"] {
            let error = parse(&format!("INSERT INTO `t` VALUES\n{row};")).unwrap_err();
            assert!(error.contains("line 7: a row of t does not match"), "{error}");
        }
    }

    #[test]
    fn dump_that_is_cut_anywhere_is_rejected() {
        let dump = format!("{TABLE}INSERT INTO `t` VALUES\n(1,'x');\nINSERT INTO `u` VALUES\n(1);\n{LAST_LINE}");
        for length in 0..dump.len() {
            assert!(read(&dump.as_bytes()[..length], &mut Vec::new()).is_err(), "{length}");
        }
        read(dump.as_bytes(), &mut Vec::new()).unwrap();
    }
}
