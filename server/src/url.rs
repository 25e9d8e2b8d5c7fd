//! The URLs of members.

/// A URL to listen on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    /// The original text.
    pub text: String,
    /// `host:port`, or the path of a Unix socket.
    pub address: String,
    /// Whether it is a Unix socket.
    pub unix: bool,
    /// Whether connections are encrypted.
    pub tls: bool,
}

impl Url {
    /// Parses `http://host:port`, `https://host:port`, `unix://path` or `unixs://path`.
    ///
    /// # Errors
    /// The problem with the URL, and the expected form.
    pub fn parse(text: &str) -> Result<Url, String> {
        let Some((scheme, rest)) = text.split_once("://") else {
            return Err(format!("{text:?} is no URL; write http://HOST:PORT"));
        };
        match scheme {
            "http" | "https" => {}
            "unix" | "unixs" if rest.is_empty() => return Err(format!("{text:?} names no file")),
            "unix" | "unixs" => {
                let (address, tls) = (rest.to_string(), scheme == "unixs");
                return Ok(Url { text: text.into(), address, unix: true, tls });
            }
            _ => return Err(format!("{text:?}: {scheme:?} is not supported; write http://HOST:PORT")),
        }
        let address = rest.strip_suffix('/').unwrap_or(rest);
        let good = address.rsplit_once(':').is_some_and(|(host, port)| {
            let bracketed = host.starts_with('[') && host.ends_with(']');
            !host.is_empty()
                && !host.contains(['/', '?', '#', '@'])
                && (bracketed || !host.contains(':'))
                && port.parse::<u16>().is_ok()
        });
        if !good {
            return Err(format!("{text:?} is not http://HOST:PORT"));
        }
        let text = format!("{scheme}://{address}");
        let address = address.to_string();
        Ok(Url { text, address, unix: false, tls: scheme == "https" })
    }
}
