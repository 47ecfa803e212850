//! A server with a few commands of Redis.

use std::collections::BTreeSet;

use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWriteExt, BufReader, DuplexStream, Lines};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

#[derive(Debug)]
pub enum Event {
    Publish,
    Disconnect,
}

#[derive(Default)]
struct Session {
    has_resp3: bool,
    channels: BTreeSet<String>,
    patterns: BTreeSet<String>,
    transaction: Option<Vec<String>>,
}

fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

impl Session {
    fn push(&self, items: &[String]) -> String {
        format!("{}{}\r\n{}", if self.has_resp3 { '>' } else { '*' }, items.len(), items.concat())
    }

    fn subscriptions(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    fn change_subscriptions(&mut self, command: &str, names: &[String]) -> String {
        let mut replies = String::new();
        for name in names {
            let set = if command.starts_with('p') { &mut self.patterns } else { &mut self.channels };
            if command.contains("un") {
                set.remove(name);
            } else {
                set.insert(name.clone());
            }
            replies += &self.push(&[bulk(command), bulk(name), format!(":{}\r\n", self.subscriptions())]);
        }
        replies
    }

    fn answer(&mut self, words: &[String]) -> String {
        let command = words[0].to_lowercase();
        let argument = words.get(1).map_or("", String::as_str);
        let reply = match command.as_str() {
            "hello" => {
                self.has_resp3 = true;
                "%1\r\n+proto\r\n:3\r\n".into()
            }
            "client" => "+OK\r\n".into(),
            "echo" => bulk(argument),
            "ping" if !self.has_resp3 && self.subscriptions() > 0 => {
                self.push(&[bulk("pong"), bulk(argument)])
            }
            "ping" if argument.is_empty() => "+PONG\r\n".into(),
            "ping" => bulk(argument),
            "multi" => {
                self.transaction = Some(Vec::new());
                return "+OK\r\n".into();
            }
            "exec" => {
                let replies = self.transaction.take().unwrap();
                format!("*{}\r\n{}", replies.len(), replies.concat())
            }
            _ if command.ends_with("subscribe") => self.change_subscriptions(&command, &words[1..]),
            _ => "-ERR no such command\r\n".into(),
        };
        let Some(replies) = &mut self.transaction else { return reply };
        replies.push(reply);
        "+QUEUED\r\n".into()
    }

    fn publish(&self) -> String {
        self.channels.iter().map(|name| self.push(&[bulk("message"), bulk(name), bulk("news")])).collect()
    }
}

/// Reads the rest of the command that begins with `header`.
async fn read_words(header: &str, lines: &mut Lines<impl AsyncBufRead + Unpin>) -> Option<Vec<String>> {
    let mut words = Vec::new();
    for _ in 0..header[1..].parse().ok()? {
        lines.next_line().await.ok()??;
        words.push(lines.next_line().await.ok()??);
    }
    Some(words)
}

/// Starts a server, and returns the client's end of its pipe. Like Redis, it reads on while its replies wait.
pub fn start(pipe_bytes: usize) -> (DuplexStream, mpsc::UnboundedSender<Event>) {
    let (of_client, of_server) = tokio::io::duplex(pipe_bytes);
    let (reader, mut writer) = tokio::io::split(of_server);
    let (control, mut events) = mpsc::unbounded_channel();
    let (replies, mut unsent) = mpsc::unbounded_channel::<String>();
    let mut writing = JoinSet::new();
    writing.spawn(async move {
        while let Some(reply) = unsent.recv().await {
            super::work().await;
            writer.write_all(reply.as_bytes()).await.ok()?;
        }
        Some(())
    });
    tokio::spawn(async move {
        // The writer ends with this task, so that the pipe closes in both directions.
        let _writing = writing;
        let mut lines = BufReader::new(reader).lines();
        let mut session = Session::default();
        loop {
            let reply = tokio::select! {
                biased;
                Some(event) = events.recv() => match event {
                    Event::Publish => session.publish(),
                    Event::Disconnect => return Some(()),
                },
                header = lines.next_line() => session.answer(&read_words(&header.ok()??, &mut lines).await?),
            };
            replies.send(reply).ok()?;
        }
    });
    (of_client, control)
}
