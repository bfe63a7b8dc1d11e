//! A mail server that allows three connections at a time, as Microsoft 365 does.

use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

pub struct MailServer {
    /// The command that makes a cluster use this server.
    pub setup: String,
    /// The connections that the server still allows.
    pub slots: Arc<Semaphore>,
    sessions: Arc<Mutex<Vec<String>>>,
    _task: AbortOnDropHandle<()>,
}

impl MailServer {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let (slots, sessions) = (Arc::new(Semaphore::new(3)), Arc::<Mutex<_>>::default());
        let shared = (slots.clone(), sessions.clone());
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, shared.0.clone(), shared.1.clone()));
            }
        });
        let setup =
            format!("settings set smtp.host 127.0.0.1 smtp.port {port} smtp.security none smtp.from vpn@example.com");
        Self { setup, slots, sessions, _task: AbortOnDropHandle::new(task) }
    }

    /// Returns the number of delivered messages whose commands or content contain a text.
    pub fn count(&self, text: &str) -> usize {
        self.sessions.lock().unwrap().iter().filter(|session| session.contains(text)).count()
    }
}

async fn serve(stream: TcpStream, slots: Arc<Semaphore>, sessions: Arc<Mutex<Vec<String>>>) -> std::io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let Ok(_slot) = slots.try_acquire() else {
        return writer.write_all(b"432 4.3.2 Concurrent connections limit exceeded\r\n").await;
    };
    tokio::time::sleep(Duration::from_millis(100)).await;
    writer.write_all(b"220 ready\r\n").await?;
    let (mut lines, mut session) = (BufReader::new(reader).lines(), String::new());
    while let Some(line) = lines.next_line().await? {
        session += &format!("{line}\n");
        let reply = match line.as_str() {
            "." => {
                sessions.lock().unwrap().push(std::mem::take(&mut session));
                "250 queued"
            }
            "DATA" => "354 go on",
            _ if session.contains("\nDATA\n") => continue,
            "RCPT TO:<nobody@example.com>" => "550 5.1.1 No such user",
            _ => "250 ok",
        };
        writer.write_all(format!("{reply}\r\n").as_bytes()).await?;
    }
    Ok(())
}
