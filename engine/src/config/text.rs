//! From the bytes of a file that a user has saved to its text.
//!
//! A file is UTF-8, or UTF-16 if its byte-order mark says so. Any other byte becomes the replacement character. TOML, JSON and YAML
//! take their text from [`Text::unicode`], which refuses such a file. A properties file may have such bytes in its comments, so its
//! readers refuse only a value that they use and that [`is_undecoded`].

use encoding_rs::{Encoding, UTF_8};

/// Why a value that [`is_undecoded`] is refused, and what to do. Kafka reads ISO-8859-1, so only an escape means the same to both.
pub const UNDECODED: &str = "the value has a byte that is not UTF-8; write the character as an escape such as `\\u00fc`, which Kafka \
                             reads too, or save the file as UTF-8";

/// A decoded file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Text {
    /// The text, without the byte-order mark.
    pub content: String,
    /// Whether the file starts with a byte-order mark.
    pub has_mark: bool,
    encoding: &'static Encoding,
    is_malformed: bool,
}

/// Why the bytes of a file are not text, and what to do. Each variant has the number of the line, from 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EncodingError {
    /// The line is not in the encoding that is named.
    #[error("line {0} is not {1}; save the file as UTF-8")]
    Malformed(usize, &'static str),
    /// The line has a character that no text has.
    #[error("line {0} has zero bytes, as UTF-16 without a byte-order mark has; save the file as UTF-8")]
    Zero(usize),
    /// The mark would become a part of a name.
    #[error("line {0} begins with a byte-order mark, as if two files were joined; remove the mark")]
    Joined(usize),
    /// The spaces would become a part of a name.
    #[error("line {0} is indented with no-break spaces, as in text from a web page; use plain spaces")]
    NoBreakSpace(usize),
}

impl Text {
    /// Decodes a file.
    ///
    /// # Errors
    /// If a line has an invisible character that would hide its setting.
    pub fn decode(bytes: &[u8]) -> Result<Text, EncodingError> {
        let (content, encoding, is_malformed) = UTF_8.decode(bytes);
        let text = Text {
            content: content.into(),
            has_mark: Encoding::for_bom(bytes).is_some(),
            encoding,
            is_malformed,
        };
        text.refuse(|line| line.contains('\0'), EncodingError::Zero)?;
        text.refuse(|line| line.starts_with('\u{feff}'), EncodingError::Joined)?;
        Ok(text)
    }

    /// Whether the file is UTF-16, as Windows PowerShell writes it.
    #[must_use]
    pub fn is_utf16(&self) -> bool {
        self.encoding != UTF_8
    }

    /// The content, for a format that requires Unicode, as TOML, JSON and YAML do.
    ///
    /// # Errors
    /// If the file has another encoding, or is indented with what these formats take for a part of a name.
    pub fn unicode(&self) -> Result<&str, EncodingError> {
        self.refuse(
            |line| self.is_malformed && is_undecoded(line),
            |line| EncodingError::Malformed(line, self.encoding.name()),
        )?;
        self.refuse(
            |line| line.trim_start_matches([' ', '\t']).starts_with('\u{a0}'),
            EncodingError::NoBreakSpace,
        )?;
        Ok(&self.content)
    }

    /// Fails with the first line that has a problem.
    fn refuse(
        &self,
        has_it: impl Fn(&str) -> bool,
        error: impl Fn(usize) -> EncodingError,
    ) -> Result<(), EncodingError> {
        self.content.lines().position(has_it).map_or(Ok(()), |line| Err(error(line + 1)))
    }
}

/// The text of a file whose format requires Unicode.
///
/// # Errors
/// As [`Text::decode`] and [`Text::unicode`].
pub fn unicode(bytes: &[u8]) -> Result<String, EncodingError> {
    let text = Text::decode(bytes)?;
    text.unicode()?;
    Ok(text.content)
}

/// Whether a part of a [`Text`] had a byte that could not be decoded.
#[must_use]
pub fn is_undecoded(part: &str) -> bool {
    part.contains(char::REPLACEMENT_CHARACTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a=b\r\n# f\u{fc}r\r\n";
    const LATIN1: &[u8] = b"a=b\r\n# f\xfcr\r\n";

    fn wide(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn a_file_is_read_however_it_was_saved() {
        let marked = format!("\u{feff}{TEXT}");
        for (bytes, has_mark, is_utf16) in [
            (TEXT.into(), false, false),
            (marked.as_str().into(), true, false),
            (wide(&marked, u16::to_le_bytes), true, true),
            (wide(&marked, u16::to_be_bytes), true, true),
        ] {
            let text = Text::decode(&bytes).expect("a text");
            assert_eq!((text.unicode(), text.has_mark, text.is_utf16()), (Ok(TEXT), has_mark, is_utf16));
        }
        let latin1 = Text::decode(LATIN1).expect("a text");
        assert_eq!(latin1.content.lines().map(is_undecoded).collect::<Vec<_>>(), [false, true]);
    }

    #[test]
    fn what_would_be_misread_is_refused() {
        for (bytes, error) in [
            (LATIN1.to_vec(), EncodingError::Malformed(2, "UTF-8")),
            ([b"\xef\xbb\xbf", LATIN1].concat(), EncodingError::Malformed(2, "UTF-8")),
            (b"\xff\xfea\0b".to_vec(), EncodingError::Malformed(1, "UTF-16LE")),
            (b"a=1\nb\0=\0c\0".to_vec(), EncodingError::Zero(2)),
            ("a=1\n\u{feff}b=2".as_bytes().to_vec(), EncodingError::Joined(2)),
            (b"\xff\xfea\0\0\xd8".to_vec(), EncodingError::Malformed(1, "UTF-16LE")),
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), EncodingError::Zero(1)),
            (wide(TEXT, u16::to_le_bytes), EncodingError::Zero(1)),
            (wide(TEXT, u16::to_be_bytes), EncodingError::Zero(1)),
        ] {
            assert_eq!(unicode(&bytes), Err(error), "{bytes:?}");
        }
    }
}
