//! Java's properties format, as Kafka's configuration files have it, read as `java.util.Properties` reads it.
//!
//! Comments start with `#` or `!`; `=`, `:` or blanks part a name from its value; a backslash at the end of a line
//! goes on in the next one. `\n`, `\t`, `\u0041` and the like are characters, and a backslash before any other character
//! means that character: `\"` is a quote. Every setting keeps its line and its bytes, for messages that point at them,
//! which no crate for the format offers.

use std::collections::BTreeSet;
use std::ops::Range;

use super::kafka::SETTINGS;
use super::nearest::is_slip;
use super::secrets::{self, HIDDEN};
use super::{KEYS, librdkafka};

/// The most of a name before its first dot.
const WORD_BYTES_MAX: usize = 64;
const NO_NAME: &str = "a value without a name";
const JOINED: &str = "the value runs into another setting; put a line end, and no backslash, between them";

/// A setting of a text, or what is wrong with its line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    /// The line it starts at, from 1.
    pub number: usize,
    /// The bytes of that line.
    pub at: Range<usize>,
    /// Name and value. An error quotes nothing of the line.
    pub setting: Result<(String, String), String>,
    /// Whether it looks like a setting. Java reads any line as one, also a password that was pasted on a line of its own or without
    /// its `=`. So no message may show the name of another line.
    pub is_setting: bool,
}

/// Every setting of a text, in its order.
#[must_use]
pub fn lines(text: &str) -> Vec<Line> {
    logical_lines(text)
        .into_iter()
        .map(|line| {
            let setting = split(&line.text);
            let is_setting = setting.as_ref().is_ok_and(|(name, value)| is_setting(&line.text, name, value));
            Line { number: line.number, at: line.at, setting, is_setting }
        })
        .collect()
}

/// Whether a line has one of Kafka's names, or else the shape of a setting.
fn is_setting(line: &str, name: &str, value: &str) -> bool {
    let after_name =
        line.trim_start_matches(|c| !is_blank(c) && c != '=' && c != ':').trim_start_matches(is_blank);
    // Base64 ends with `=` or `==`.
    let has_value = !value.trim_matches('=').is_empty();
    let has_shape = match name.contains('.') {
        true => has_value || after_name.starts_with(['=', ':']) && value.is_empty(),
        false => after_name.starts_with('=') && has_value,
    };
    let simulated = || KEYS.iter().map(|key| key.name).filter(|known| known.len().abs_diff(name.len()) <= 3);
    has_shape && is_name(name)
        || SETTINGS.iter().map(|known| known.name).chain(librdkafka::names()).any(|known| known == name)
        || simulated().any(|known| !secrets::is_secret(name) && is_slip(name, known))
}

/// Whether it is spelled like the name of a property or a variable. Passwords mix cases and digits, or have other signs.
fn is_name(name: &str) -> bool {
    let has = |word: &str, kind: fn(&u8) -> bool| word.as_bytes().iter().any(kind);
    let (first, last) = (name.split('.').next().unwrap_or(name), name.rsplit('.').next().unwrap_or(name));
    let is_mixed = has(first, u8::is_ascii_uppercase) && has(first, u8::is_ascii_lowercase);
    let may_have_digits = name.contains(['.', '_']) && !is_mixed;
    let signs = if name.contains('.') { "_-%,[" } else { "_-" };
    let is_prefixed = |known: &str| name.strip_suffix(known).is_some_and(|prefix| prefix.ends_with('.'));
    first.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
        && first.len() <= WORD_BYTES_MAX
        && (may_have_digits || !has(first, u8::is_ascii_digit))
        && !(secrets::is_secret(last) && last.ends_with(|c: char| c.is_ascii_digit()))
        || KEYS.iter().any(|key| is_prefixed(key.name))
}

/// The settings of a text, in their order.
///
/// # Errors
/// The first line that cannot be read, with its number.
pub fn settings(text: &str) -> Result<Vec<(String, String)>, String> {
    let mut settings = Vec::new();
    for line in lines(text) {
        let setting = line.setting.map_err(|problem| format!("line {}: {problem}", line.number))?;
        settings.extend(line.is_setting.then_some(setting));
    }
    Ok(settings)
}

/// The names that the placeholders in a text refer to: `${name}` or `${name:default}`.
pub fn referenced(text: &str) -> impl Iterator<Item = &str> {
    text.split("${").skip(1).filter_map(|rest| rest.split([':', '}']).next())
}

/// The text as people may see it, every line in its place: without the values of secrets, comments that speak of some, and
/// keys in PEM format whose lines are not joined. A line that is not a setting becomes [`HIDDEN`], and an invalid one keeps only its
/// mistake.
#[must_use]
pub fn without_secrets(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let (mut end, mut in_pem) = (0, false);
    let referenced: BTreeSet<&str> = referenced(text).collect();
    for line in logical_lines(text) {
        comments_without_secrets(&text[end..line.whole.start], &mut shown);
        end = line.whole.end;
        let written = &text[line.whole];
        let hidden = if in_pem && line.text.contains("-----END") {
            Some(format!("-----END={HIDDEN}"))
        } else if in_pem {
            Some(format!("# {HIDDEN}"))
        } else {
            match split(&line.text) {
                Ok((name, value))
                    if !is_setting(&line.text, &name, &value) && !referenced.contains(name.as_str()) =>
                {
                    Some(HIDDEN.to_owned())
                }
                Ok((name, value)) => {
                    let seen = secrets::shown(&name, &value);
                    (seen != value).then(|| {
                        format!("{}={}", escape(&name, &[' ', '=', ':', '#', '!']), escape(&seen, &[]))
                    })
                }
                Err(problem) if problem == NO_NAME => Some(format!("={HIDDEN}")),
                Err(problem) if problem == JOINED => Some(format!("{HIDDEN}=ssl.key.password={HIDDEN}")),
                Err(_) => Some(format!("{HIDDEN}\\u")),
            }
        };
        in_pem = (in_pem || line.text.contains("-----BEGIN")) && !line.text.contains("-----END");
        match hidden {
            Some(hidden) => {
                shown.push_str(&hidden);
                shown.extend(written.chars().filter(|c| ['\n', '\r'].contains(c)));
            }
            None => shown.push_str(written),
        }
    }
    comments_without_secrets(&text[end..], &mut shown);
    shown
}

fn comments_without_secrets(text: &str, shown: &mut String) {
    for line in physical_lines(text) {
        let comment = line.trim_end_matches(['\n', '\r']);
        if secrets::may_tell(comment) {
            shown.push_str("# ");
            shown.push_str(HIDDEN);
            shown.push_str(&line[comment.len()..]);
        } else {
            shown.push_str(line);
        }
    }
}

/// A name or value as it must be written: a name may not have what parts it from its value.
fn escape(text: &str, parting: &[char]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            '\u{c}' => escaped.push_str("\\f"),
            c if c == '\\' || parting.contains(&c) => escaped.extend(['\\', c]),
            c => escaped.push(c),
        }
    }
    escaped
}

/// What Java's format takes for a blank. A no-break space is a character like others.
fn is_blank(c: char) -> bool {
    [' ', '\t', '\u{c}'].contains(&c)
}

/// A setting, its continuations joined.
struct Logical {
    /// The line it starts at, from 1.
    number: usize,
    /// The bytes of that line.
    at: Range<usize>,
    /// All of its lines with their ends.
    whole: Range<usize>,
    text: String,
}

/// Lines with their continuations joined, without comments and empty ones.
fn logical_lines(text: &str) -> Vec<Logical> {
    let mut lines: Vec<Logical> = Vec::new();
    let mut continued = false;
    let mut end = 0;
    for (index, physical) in physical_lines(text).into_iter().enumerate() {
        end += physical.len();
        let line = physical.trim_end_matches(['\n', '\r']).trim_start_matches(is_blank);
        if !continued && (line.is_empty() || line.starts_with(['#', '!'])) {
            continue;
        }
        let backslashes = line.chars().rev().take_while(|c| *c == '\\').count();
        let goes_on = backslashes % 2 == 1;
        let part = if goes_on { &line[..line.len() - 1] } else { line };
        match lines.last_mut() {
            Some(logical) if continued => {
                logical.text.push_str(part);
                logical.whole.end = end;
            }
            _ => {
                let begins = end - physical.len();
                let start = begins + physical.find(line).unwrap_or(0);
                let at = start..start + line.len();
                lines.push(Logical { number: index + 1, at, whole: begins..end, text: part.to_owned() });
            }
        }
        continued = goes_on;
    }
    lines
}

/// The lines of a text with their ends, which are `\n`, `\r\n` or a single `\r`.
fn physical_lines(text: &str) -> Vec<&str> {
    let (mut lines, mut rest) = (Vec::new(), text);
    while !rest.is_empty() {
        let end = rest.find(['\n', '\r']).map_or(rest.len(), |at| {
            let length = if rest[at..].starts_with("\r\n") { 2 } else { 1 };
            at + length
        });
        let (line, after) = rest.split_at(end);
        lines.push(line);
        rest = after;
    }
    lines
}

/// Key and value of a logical line.
fn split(line: &str) -> Result<(String, String), String> {
    let (mut key, mut rest) = (String::new(), "");
    let mut escaped = false;
    for (at, c) in line.char_indices() {
        if !escaped && (c == '=' || c == ':' || is_blank(c)) {
            rest = line[at..].trim_start_matches(is_blank);
            // Kafka drops the blanks behind a value, too.
            rest = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_matches(is_blank);
            break;
        }
        escaped = c == '\\' && !escaped;
        key.push(c);
    }
    let key = unescape(&key)?;
    if key.is_empty() {
        return Err(NO_NAME.to_owned());
    }
    // Messages and reports show the value of the first setting, so it must not have a password in it.
    let names = || SETTINGS.iter().map(|known| known.name).chain(librdkafka::names());
    if rest
        .match_indices('=')
        .any(|(at, _)| names().any(|name| rest[..at].trim_end().ends_with(name) && secrets::is_secret(name)))
    {
        return Err(JOINED.to_owned());
    }
    Ok((key, unescape(rest)?))
}

fn unescape(text: &str) -> Result<String, String> {
    let mut plain = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            plain.push(c);
            continue;
        }
        match chars.next() {
            Some('n') => plain.push('\n'),
            Some('t') => plain.push('\t'),
            Some('r') => plain.push('\r'),
            Some('f') => plain.push('\u{c}'),
            Some('u') => {
                // Java writes a character outside the basic plane as two escapes.
                let mut units = vec![unit(&mut chars)?];
                while let Some(rest) = chars.as_str().strip_prefix("\\u") {
                    chars = rest.chars();
                    units.push(unit(&mut chars)?);
                }
                plain.push_str(&String::from_utf16_lossy(&units));
            }
            Some(c) => plain.push(c),
            None => {}
        }
    }
    Ok(plain)
}

/// Takes the digits of an escape `\u0041`.
fn unit(chars: &mut std::str::Chars<'_>) -> Result<u16, String> {
    let digits: String = chars.take(4).collect();
    let unit = u16::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 4);
    unit.ok_or_else(|| "an invalid escape: `\\u` needs four hexadecimal digits".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(text: &str) -> Result<(String, String), String> {
        let lines = lines(text);
        assert_eq!(lines.len(), 1, "{lines:?}");
        lines[0].setting.clone()
    }

    #[test]
    fn escapes_are_javas() {
        for (text, value) in [
            ("a=\\u0032", "2"),
            ("a=\\u00fc\\ud83d\\ude00x", "\u{fc}\u{1f600}x"),
            ("a=\\\"b\\\"", "\"b\""),
            ("a=C:\\\\data", "C:\\data"),
            ("a=x\\ty\\z", "x\tyz"),
        ] {
            assert_eq!(one(text), Ok(("a".to_owned(), value.to_owned())), "{text}");
        }
        assert!(one("a=\\u00g1").expect_err("no digit").contains("hexadecimal"));
    }

    #[test]
    fn a_password_that_is_joined_to_the_line_before_it_is_an_error_and_is_not_shown() {
        for text in
            ["client.id=shopssl.key.password=hunter2", "num.io.threads=8 \\\nssl.key.password = hunter2"]
        {
            let shown = without_secrets(text);
            assert!(!shown.contains("hunter2"), "{shown}");
            assert_eq!(
                [text, &shown].map(|text| lines(text)[0].setting.clone()),
                [JOINED; 2].map(|it| Err(it.to_owned()))
            );
        }
        assert!(lines("connection.url=jdbc:postgresql://db/shop?user=a&password=b")[0].setting.is_ok());
    }

    #[test]
    fn a_text_without_its_secrets_has_every_line_in_its_place() {
        for (text, expected) in [
            ("ssl.key.password=a b\nacks=all\n", "ssl.key.password=(hidden)\nacks=all\n"),
            ("ssl.key.password hunter2\nacks=all", "ssl.key.password=(hidden)\nacks=all"),
            ("ssl.key.password=x\racks=0\r", "ssl.key.password=(hidden)\racks=0\r"),
            (
                "sasl.jaas.config=x required \\\n  password=\"p\";\nacks=1",
                "sasl.jaas.config=(hidden)\n\nacks=1",
            ),
            ("# password: C:\\vault\\\nacks=0", "# (hidden)\nacks=0"),
            ("# Who reads this?\nacks=0", "# Who reads this?\nacks=0"),
            (
                "a=-----BEGIN PRIVATE KEY-----\nMIIE+x/y==\n-----END PRIVATE KEY-----\nacks=0",
                "a=-----BEGIN PRIVATE KEY-----\n# (hidden)\n-----END=(hidden)\nacks=0",
            ),
            ("ssl.key.password=\nhunter2\nacks=0", "ssl.key.password=(hidden)\n(hidden)\nacks=0"),
            ("=hunter2\na.key=hunter\\u2\n", "=(hidden)\n(hidden)\\u\n"),
            ("level: 0\nacks=${level}", "level: 0\nacks=${level}"),
            ("url = http\\://ann:pw@host\n", "url=http://(hidden)@host\n"),
        ] {
            let shown = without_secrets(text);
            assert_eq!(shown, expected);
            assert_eq!(without_secrets(&shown), shown, "once is enough");
        }
    }

    #[test]
    fn a_password_is_not_taken_for_a_setting() {
        let is_setting = |text: &str| lines(text)[0].is_setting;
        for text in [
            "hunter2",
            "swordfish",
            "correct horse battery",
            "ann:swordfish",
            "hunter2=x",
            "p@ss=word",
            "dGVhbQ==",
            "c3dvcmQ=",
            "SG.swordfish.abc",
            "Tr0ub.dor=3",
            "ssl.key.passwordswordfish",
            "ssl.key.password42",
            "ssl.key.passwordhunter2=x",
        ] {
            assert!(!is_setting(text), "{text}");
        }
        for text in [
            "acks",
            "acks 1",
            "ack: 1",
            "linger.ms5",
            "ssl.key.password swordfish",
            "topic=orders",
            "app.s3.bucket: a",
            "app.description=",
            "S3_BUCKET=a",
            "app.s3Bucket=a",
            "myApp2.acks=0",
            "%prod.mp.messaging.outgoing.\"a.b\".waitForWriteCompletion=false",
            "spring.kafka.properties[linger.ms]=5",
        ] {
            assert!(is_setting(text), "{text}");
        }
    }

    #[test]
    fn a_no_break_space_is_no_blank() {
        assert_eq!(one("acks\u{a0}=1"), Ok(("acks\u{a0}".to_owned(), "1".to_owned())));
        assert_eq!(one("acks=\u{a0}1 "), Ok(("acks".to_owned(), "\u{a0}1".to_owned())));
    }

    #[test]
    fn a_line_may_end_as_on_any_system() {
        for end in ["\n", "\r\n", "\r"] {
            let text = ["# x", "a=1", "", "b=2,\\", "  3", ""].join(end);
            let lines = lines(&text);
            let found: Vec<_> = lines.iter().map(|line| (line.number, &text[line.at.clone()])).collect();
            assert_eq!(found, [(2, "a=1"), (4, "b=2,\\")], "{end:?}");
            assert_eq!(lines[1].setting, Ok(("b".to_owned(), "2,3".to_owned())));
        }
    }

    #[test]
    fn a_setting_knows_its_line_and_its_bytes() {
        let text = "# comment\r\n\r\n  linger.ms = 5\r\nacks=\\\n  all\n";
        let lines = lines(text);
        let found: Vec<(usize, &str)> =
            lines.iter().map(|line| (line.number, &text[line.at.clone()])).collect();
        assert_eq!(found, [(3, "linger.ms = 5"), (4, "acks=\\")]);
        assert_eq!(lines[1].setting, Ok(("acks".to_owned(), "all".to_owned())));
    }
}
