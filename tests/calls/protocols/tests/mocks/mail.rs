//! Servers of SMTP and of IMAP.

use std::io;

use tokio::io::BufReader;

use super::{Io, read_bytes, read_line, require, send};

/// Accepts each mail, and repeats it in the reply.
pub async fn smtp(io: impl Io) -> io::Result<()> {
    let io = &mut BufReader::new(io);
    send(io, "220 ready\r\n").await?;
    loop {
        match read_line(io).await?.split(' ').next() {
            Some("EHLO") => send(io, "250-mail.test\r\n250 PIPELINING\r\n").await?,
            Some("MAIL" | "RCPT") => send(io, "250 ok\r\n").await?,
            Some("DATA") => {
                send(io, "354 go on\r\n").await?;
                let mail = read_line(io).await?;
                require(read_line(io).await? == ".")?;
                send(io, format!("250 {mail}\r\n")).await?;
            }
            Some("QUIT") => return send(io, "221 bye\r\n").await,
            _ => send(io, "500 unknown command\r\n").await?,
        }
    }
}

/// The mails of the only mailbox. It accepts more, but does not keep them.
pub const MAILS: [&str; 2] = ["first mail", "second mail"];

pub async fn imap(io: impl Io) -> io::Result<()> {
    let io = &mut BufReader::new(io);
    send(io, "* OK ready\r\n").await?;
    loop {
        let line = read_line(io).await?;
        let words: Vec<_> = line.split(' ').collect();
        match words[1..] {
            ["LOGIN" | "NOOP", ..] => {}
            ["SELECT", _] => send(io, "* 2 EXISTS\r\n").await?,
            ["SEARCH", ..] => send(io, "* SEARCH 1 2\r\n").await?,
            ["FETCH", ..] => {
                for (number, mail) in (1..).zip(MAILS) {
                    send(io, format!("* {number} FETCH (RFC822 {{{}}}\r\n{mail})\r\n", mail.len())).await?;
                }
            }
            ["APPEND", .., length] => {
                send(io, "+ go on\r\n").await?;
                read_bytes(io, length.trim_matches(['{', '}']).parse().map_err(io::Error::other)?).await?;
                require(read_line(io).await?.is_empty())?;
            }
            ["IDLE"] => {
                send(io, "+ idling\r\n* 2 EXISTS\r\n").await?;
                require(read_line(io).await? == "DONE")?;
            }
            _ => return send(io, "* BYE\r\n").await,
        }
        send(io, format!("{} OK done\r\n", words[0])).await?;
    }
}
