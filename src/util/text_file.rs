//! Turns bytes into text, whichever editor or operating system saved them.

use encoding_rs::UTF_8;
use std::io;
use std::path::Path;
use zeroize::Zeroizing;

/// Reads a text file with [`decode`]. The error doesn't include the path.
pub fn read(path: &Path) -> io::Result<String> {
    decode(Zeroizing::new(std::fs::read(path)?))
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, and strips the mark.
pub fn decode(bytes: impl AsRef<[u8]>) -> io::Result<String> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes.as_ref());
    if is_malformed {
        let line = text.chars().take_while(|c| *c != char::REPLACEMENT_CHARACTER).filter(|c| *c == '\n').count() + 1;
        let message = format!("line {line} is not {} text: save the file as UTF-8", encoding.name());
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(without_mark(&text).to_owned())
}

/// Like [`read`], but leaves malformed bytes to the PEM parser. It rejects them inside a block, and must ignore the
/// text between blocks (RFC 7468, section 2), where tools write names in any encoding.
pub fn read_pem(path: &Path) -> io::Result<String> {
    Ok(UTF_8.decode(&Zeroizing::new(std::fs::read(path)?)).0.into_owned())
}

/// Strips the byte order marks from text that another program decoded, such as a file's content in a JSON string. There
/// are several if a program added one to a file that already had one.
pub fn without_mark(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_encoding_yields_the_same_text() {
        for text in ["", "a", "{}\n", " pässword 🙂\u{fffd}\u{feff}\0\r\n"] {
            for bytes in [
                text.into(),
                format!("\u{feff}{text}").into(),
                format!("\u{feff}\u{feff}{text}").into(),
                utf_16(text, u16::to_le_bytes),
                utf_16(text, u16::to_be_bytes),
            ] {
                assert_eq!(decode(bytes).expect("text"), text);
            }
        }
    }

    #[test]
    fn error_names_the_malformed_line() {
        let error = decode(b"a\nb\xfc\n").expect_err("Latin-1").to_string();
        assert_eq!(error, "line 2 is not UTF-8 text: save the file as UTF-8");
        let error = decode(&utf_16("a\n\nb", u16::to_le_bytes)[..9]).expect_err("truncated").to_string();
        assert_eq!(error, "line 3 is not UTF-16LE text: save the file as UTF-8");
    }

    #[test]
    fn pem_ignores_malformed_bytes_only_between_blocks() {
        use rustls::pki_types::{CertificateDer, pem::PemObject};
        let file = tempfile::NamedTempFile::new().unwrap();
        let parse = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            CertificateDer::from_pem_slice(read_pem(file.path()).unwrap().as_bytes()).ok().map(|der| der.to_vec())
        };
        let (begin, end) = ("-----BEGIN CERTIFICATE-----\r\nYW", "Jj\r\n-----END CERTIFICATE-----\r\n");
        assert_eq!(parse(&utf_16(&[begin, end].concat(), u16::to_le_bytes)).unwrap(), b"abc");
        assert_eq!(parse(&[b"name: M\xfcller\n", begin.as_bytes(), end.as_bytes()].concat()).unwrap(), b"abc");
        assert_eq!(parse(&[begin.as_bytes(), b"\xfc", end.as_bytes()].concat()), None);
    }
}
