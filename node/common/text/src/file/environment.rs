//! Parses environment files: `NAME=value` lines as in systemd.exec(5), plus shell syntax such as `export` and trailing
//! comments.

use super::{Line, LineError, TextFile, is_blank, trim};

const DOUBLE_QUOTES: [char; 6] = ['“', '”', '„', '«', '»', '"'];
const SINGLE_QUOTES: [char; 4] = ['‘', '’', '‚', '\''];

/// The positions in a value at which a quote character starts a quoted string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quotes {
    /// A quote character starts a quoted string anywhere in a value, as in a shell.
    Anywhere,
    /// Quotes are recognized only before any unquoted text, as in systemd. A password such as `it's` therefore needs no
    /// quoting.
    AtStart,
}

/// One `NAME=value` line. It has no `Debug`, because a value may be a password.
#[derive(Clone, PartialEq, Eq)]
pub struct Assignment {
    /// The number of the line on which the assignment starts.
    pub line: usize,
    /// The variable's name.
    pub name: String,
    /// The value without its quotes and comment, or the reason why it is unreadable. Nothing is expanded.
    pub value: Result<String, LineError>,
    /// The value as systemd and earlier releases read it, including a trailing comment and typographic quotes. `None`
    /// if the value is invalid under those rules.
    pub verbatim: Option<String>,
}

/// Parses every line that is not blank or a comment.
#[must_use]
pub fn parse(file: &TextFile, quotes: Quotes) -> Vec<Result<Assignment, LineError>> {
    let (mut all, mut lines) = (Vec::new(), file.lines().peekable());
    while let Some(first) = lines.next() {
        if is_skipped(first.text) {
            continue;
        }
        let mut text = first.text.to_owned();
        while let Some(length) = continued(&text, lines.peek().map(|next| next.text), quotes) {
            text.truncate(length);
            let Some(next) = lines.next() else { break };
            text.push_str(next.text);
        }
        all.push(assignment(first, &text, quotes));
    }
    all
}

fn is_skipped(line: &str) -> bool {
    trim(line).is_empty() || trim(line).starts_with(['#', ';'])
}

/// If `text` ends in a backslash that continues the line, returns its length without that backslash.
fn continued(text: &str, next: Option<&str>, quotes: Quotes) -> Option<usize> {
    let visible = text.trim_end_matches(is_blank);
    let body = visible.strip_suffix('\\').filter(|body| !body.ends_with('\\'))?;
    let has_comment = body.split_once('=').is_some_and(|(_, value)| scan(value, quotes, true).has_comment);
    let is_separate = |next: &str| {
        let is_variable = |name: &str| name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_');
        is_skipped(next) || next.split_once('=').is_some_and(|(name, _)| is_variable(bare_name(name)))
    };
    // In a shell, a backslash before trailing spaces is an escape. Treat it as a line continuation only if the next
    // line is not valid on its own.
    let is_escape = visible.len() < text.len() && next.is_none_or(is_separate);
    (!has_comment && !is_escape).then_some(body.len())
}

/// Removes an `export` prefix, because people copy these lines from shells and from etcdctl's output.
fn bare_name(name: &str) -> &str {
    let name = trim(name);
    name.strip_prefix("export").filter(|rest| rest.starts_with(is_blank)).map_or(name, trim)
}

fn assignment(line: Line<'_>, text: &str, quotes: Quotes) -> Result<Assignment, LineError> {
    let (name, rest) = text.split_once('=').map_or((text, None), |(name, rest)| (bare_name(name), Some(rest)));
    line.check(name)?;
    // The errors do not quote the line, because it may be a password.
    let rest = rest.ok_or_else(|| line.error("expected NAME=value"))?;
    // Dashes and dots are accepted here, so that the caller can suggest the right name.
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
    if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) || !name.chars().all(is_name_char) {
        return Err(line.error("the text before = is not a variable name; use only letters, digits and _"));
    }
    let read = |is_lenient| {
        let Scanned { value, is_open, .. } = scan(rest, quotes, is_lenient);
        line.check(&value)?;
        if is_open { Err(line.error("a quote is not closed on this line")) } else { Ok(value) }
    };
    Ok(Assignment { line: line.number, name: name.to_owned(), value: read(true), verbatim: read(false).ok() })
}

struct Scanned {
    value: String,
    /// Whether the text ended inside quotes.
    is_open: bool,
    has_comment: bool,
}

/// Parses the text after `=`. If `is_lenient` is set, comments and typographic quotes are recognized, and no-break
/// spaces are trimmed.
fn scan(text: &str, quotes: Quotes, is_lenient: bool) -> Scanned {
    let (mut value, mut chars) = (String::with_capacity(text.len()), text.chars());
    // `kept` is the length of the value without its unquoted trailing blanks.
    let (mut kept, mut is_after_gap, mut has_bare_text) = (0, false, false);
    let (mut is_open, mut has_comment) = (false, false);
    while let Some(c) = chars.next() {
        if c.is_ascii_whitespace() || (is_lenient && is_blank(c)) {
            if has_bare_text || (quotes == Quotes::Anywhere && !value.is_empty()) {
                value.push(c);
            }
            is_after_gap = true;
            continue;
        }
        if is_lenient && is_after_gap && matches!(c, '#' | ';') {
            has_comment = true;
            break;
        }
        let may_quote = quotes == Quotes::Anywhere || !has_bare_text;
        let closers = closing_quotes(c, is_lenient && value.is_empty()).filter(|_| may_quote);
        if let Some(closers) = closers {
            is_open = !quoted(&mut chars, closers, &mut value);
        } else {
            value.extend(if c == '\\' { chars.next() } else { Some(c) });
            has_bare_text = true;
        }
        (kept, is_after_gap) = (value.len(), closers.is_some());
    }
    value.truncate(kept);
    Scanned { value, is_open, has_comment }
}

/// If `opening` is a quote character, returns the characters that can close the quoted string.
fn closing_quotes(opening: char, allow_typographic: bool) -> Option<&'static [char]> {
    match opening {
        '"' => Some(&['"']),
        '\'' => Some(&['\'']),
        _ if allow_typographic && DOUBLE_QUOTES.contains(&opening) => Some(&DOUBLE_QUOTES),
        _ if allow_typographic && SINGLE_QUOTES.contains(&opening) => Some(&SINGLE_QUOTES),
        _ => None,
    }
}

/// Appends a quoted string to `value`. Returns whether its closing quote was found.
fn quoted(chars: &mut std::str::Chars<'_>, closers: &[char], value: &mut String) -> bool {
    while let Some(c) = chars.next() {
        match c {
            _ if closers.contains(&c) => return true,
            // Within double quotes, a backslash escapes only special characters, as in a shell.
            '\\' if closers.contains(&'"') => match chars.next() {
                Some(escaped @ ('"' | '\\' | '$' | '`')) => value.push(escaped),
                other => value.extend(std::iter::once('\\').chain(other)),
            },
            _ => value.push(c),
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each assignment as `LINE NAME=value`, and each error as `line LINE: reason`.
    fn parsed(bytes: impl AsRef<[u8]>) -> Vec<String> {
        let show = |entry: Result<Assignment, LineError>| match entry {
            Ok(Assignment { line, name, value: Ok(value), .. }) => format!("{line} {name}={value}"),
            Ok(Assignment { value: Err(LineError { line, reason }), .. }) | Err(LineError { line, reason }) => {
                format!("line {line}: {reason}")
            }
        };
        parse(&TextFile::decode(bytes.as_ref()), Quotes::Anywhere).into_iter().map(show).collect()
    }

    #[test]
    fn usual_ways_to_write_an_assignment_give_the_same_value() {
        for line in [
            "A=b c",
            "  A = b c \t",
            "export A=b c",
            "export\tA='b c'",
            "\u{feff}A=\"b c\"\r\n",
            "A=b\\ c",
            "A=b' 'c",
            "A=b c  # it's \"checked\\",
            "A=\"b c\"# checked",
            "A=b c ; checked",
            "A=“b c”",
            "A=„b c“ # checked",
            "A=‘b c’",
            "\u{a0}export\u{a0}A\u{a0}=\u{a0}b c\u{a0}\u{200b}",
        ] {
            assert_eq!(parsed(line), ["1 A=b c"], "{line}");
        }
        assert_eq!(parsed(b"# gepr\xfcft\n; x\n\nA=b c # gepr\xfcft"), ["4 A=b c"]);
    }

    #[test]
    fn special_characters_inside_a_value_are_kept() {
        for (line, value) in [
            ("A=", ""),
            ("A= # unset", ""),
            ("A=#a#b;c", "#a#b;c"),
            ("A='a # b '", "a # b "),
            ("A=n1=http://h1:2380,n2=http://h2:2380", "n1=http://h1:2380,n2=http://h2:2380"),
            (r#"A="a \"b\" \\ \x $HOME""#, r#"a "b" \ \x $HOME"#),
            ("A=l’été", "l’été"),
        ] {
            assert_eq!(parsed(line), [format!("1 A={value}")]);
        }
    }

    #[test]
    fn backslash_continues_a_value_but_not_a_comment() {
        assert_eq!(parsed("A=b,\\\nc\nD=e\\"), ["1 A=b,c", "3 D=e"]);
        assert_eq!(parsed("# x\\\nA=b # y\\\nC=d"), ["2 A=b", "3 C=d"]);
        assert_eq!(parsed("A=n1=x,\\ \nn2=y\nB=c\\ \nD=e"), ["1 A=n1=x,n2=y", "3 B=c ", "4 D=e"]);
    }

    #[test]
    fn invalid_line_is_named_and_does_not_affect_the_others() {
        for (line, reason) in [
            (&b"secret"[..], "expected NAME=value"),
            (b"1A=secret", "not a variable name"),
            (b"$(secret)=b", "not a variable name"),
            (b"A=\"secret", "not closed"),
            (b"A=secret\xe4", "not valid UTF-8"),
        ] {
            let all = parsed([b"X=1\n", line, b"\nY=2"].concat());
            assert_eq!([&all[0], &all[2]], ["1 X=1", "3 Y=2"]);
            assert!(all[1].starts_with("line 2: ") && all[1].contains(reason) && !all[1].contains("secret"), "{all:?}");
        }
    }

    #[test]
    fn verbatim_value_is_the_one_that_systemd_reads() {
        for (text, value, verbatim) in [
            ("it's", "it's", "it's"),
            ("a\"b\"", "a\"b\"", "a\"b\""),
            ("a #b", "a", "a #b"),
            ("'a' #b", "a", "a#b"),
            ("“a”\u{a0}", "a", "“a”\u{a0}"),
            ("'a '", "a ", "a "),
        ] {
            let found = parse(&TextFile::decode(format!("A={text}").as_bytes()), Quotes::AtStart).remove(0).unwrap();
            assert_eq!((found.value.unwrap().as_str(), found.verbatim.unwrap().as_str()), (value, verbatim));
        }
    }
}
