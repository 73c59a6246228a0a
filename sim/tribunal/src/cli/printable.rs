//! What the commands print goes through here: colours of ours pass, and no other control character reaches a terminal. Names
//! and texts come from files that somebody else may have written, and may contain the same escape sequences as our colours. So
//! ours carry a random mark, which this stream removes.

use std::io::{self, Write};
use std::sync::LazyLock;

/// Stands for the escape character in our own colours. It differs in every process, so no file can contain it.
static MARK: LazyLock<String> =
    LazyLock::new(|| format!("\u{1b}{:016x}", tribunal_engine::driver::real::seed()));

/// `text` with its escape sequences marked as ours. It must contain none from a user.
pub(super) fn trusted(text: &str) -> String {
    text.replace('\u{1b}', &MARK)
}

/// A stream that writes control characters as text.
pub(super) struct Printable<W>(pub(super) W);

impl<W: Write> Write for Printable<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut from = 0;
        let mut at = 0;
        while at < bytes.len() {
            let length = control(&bytes[at..]);
            if length == 0 {
                at += 1;
                continue;
            }
            self.0.write_all(&bytes[from..at])?;
            if bytes[at..].starts_with(MARK.as_bytes()) {
                self.0.write_all(b"\x1b")?;
                at += MARK.len();
            } else {
                // The last byte tells them apart: U+0080 to U+009F have two, and the second one is the character.
                match bytes[at + length - 1] {
                    // The strings of `--json` can contain these unescaped, and stay valid in this notation.
                    character @ 0x7f.. => write!(self.0, "\\u{character:04x}")?,
                    character => write!(self.0, "\\u{{{character:x}}}")?,
                }
                at += length;
            }
            from = at;
        }
        self.0.write_all(&bytes[from..])?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// How many bytes the control character has that `bytes` begin with: 0 if it is none, or one of plain text.
fn control(bytes: &[u8]) -> usize {
    match bytes {
        [b'\n' | b'\t', ..] => 0,
        [0..0x20 | 0x7f, ..] => 1,
        [0xc2, 0x80..=0x9f, ..] => 2,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::super::style::Style;
    use super::*;

    const COLOURED: Style = Style { colour: true, width: 100, terminal: true };

    fn printed(text: &str) -> String {
        let mut shown = Vec::new();
        Printable(&mut shown).write_all(text.as_bytes()).expect("written");
        String::from_utf8(shown).expect("UTF-8")
    }

    #[test]
    fn only_our_colours_and_ends_of_lines_pass() {
        let text =
            format!("a\t{}\n\u{1b}[2J\u{1b}]0;title\u{7}\u{9b}2J\r é", COLOURED.bold("\u{1b}[8mhidden"));
        let expected =
            "a\t\u{1b}[1m\\u{1b}[8mhidden\u{1b}[0m\n\\u{1b}[2J\\u{1b}]0;title\\u{7}\\u009b2J\\u{d} é";
        assert_eq!(printed(&text), expected);
    }

    #[test]
    fn a_diagnostic_keeps_its_colours_and_gets_none_from_the_file() {
        let problems = tribunal_scenario::parse("\u{1b}[8m.toml", "name = \u{1b}[8m\n").expect_err("invalid");
        let shown = printed(&COLOURED.diagnostics(&problems));
        assert!(
            shown.contains("\u{1b}[") && shown.contains("?[8m") && !shown.contains("\u{1b}[8m"),
            "{shown:?}"
        );
    }
}
