//! Receiver of webhooks on a loopback port, which answers as the test says.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use parking_lot::{Condvar, Mutex};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::Value;

use crate::tls::server_config;

#[derive(Debug, Clone, serde::Serialize)]
pub struct Delivery {
    pub path: String,
    pub headers: BTreeMap<String, String>,
    pub body: String,
    /// `None` while it has no answer.
    pub status: Option<u16>,
}

impl Delivery {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }
}

/// Returns the status for a body, or `None` to keep the request waiting.
type Answer = fn(&Value) -> Option<u16>;

struct State {
    answer: Answer,
    deliveries: Vec<Delivery>,
    is_closed: bool,
}

type Shared = Arc<(Mutex<State>, Condvar)>;

pub struct Receiver {
    pub url: String,
    /// The certificate of an HTTPS receiver, which is its own CA.
    pub ca_pem: String,
    port: u16,
    shared: Shared,
}

impl Receiver {
    pub fn plain(answer: Answer) -> Self {
        Self::start("http://127.0.0.1", String::new(), None, answer)
    }

    pub fn https(answer: Answer) -> Self {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let tls = server_config(&made.cert, &made.signing_key);
        Self::start("https://localhost", made.cert.pem(), Some(tls), answer)
    }

    fn start(host: &str, ca_pem: String, tls: Option<Arc<ServerConfig>>, answer: Answer) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let shared = Shared::new((
            Mutex::new(State { answer, deliveries: Vec::new(), is_closed: false }),
            Condvar::new(),
        ));
        let of_threads = shared.clone();
        thread::spawn(move || {
            for stream in
                listener.incoming().flatten().take_while(|_| !of_threads.0.lock().is_closed)
            {
                let shared = of_threads.clone();
                let tls = tls.clone();
                // An error means that the node has closed the connection.
                thread::spawn(move || match tls {
                    Some(tls) => serve(
                        StreamOwned::new(ServerConnection::new(tls).unwrap(), stream),
                        &shared,
                    ),
                    None => serve(stream, &shared),
                });
            }
        });
        Self { url: format!("{host}:{port}/in"), ca_pem, port, shared }
    }

    /// Also answers the requests that wait.
    pub fn answer(&self, answer: Answer) {
        self.shared.0.lock().answer = answer;
        self.shared.1.notify_all();
    }

    pub fn deliveries(&self) -> Vec<Delivery> {
        self.shared.0.lock().deliveries.clone()
    }

    /// The ids of the deliveries with this status, from the `from`th delivery on.
    pub fn ids(&self, status: u16, from: usize) -> BTreeSet<String> {
        let answered = self
            .deliveries()
            .into_iter()
            .skip(from)
            .filter(|delivery| delivery.status == Some(status));
        answered.map(|delivery| delivery.headers["webhook-id"].clone()).collect()
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.shared.0.lock().is_closed = true;
        self.answer(|_| Some(503));
        // Wakes the listener.
        drop(TcpStream::connect(("127.0.0.1", self.port)));
    }
}

fn serve(stream: impl Read + Write, (state, changed): &(Mutex<State>, Condvar)) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let head =
            stream.by_ref().lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let head = head.collect::<io::Result<Vec<_>>>()?;
        let Some(path) =
            head.first().and_then(|line| line.strip_prefix("POST ")?.split(' ').next())
        else {
            return Ok(());
        };
        let fields = head.iter().filter_map(|line| line.split_once(": "));
        let headers: BTreeMap<_, _> =
            fields.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned())).collect();
        let mut body = vec![0; headers["content-length"].parse().unwrap()];
        stream.read_exact(&mut body)?;
        let delivery = Delivery {
            path: path.to_owned(),
            headers,
            body: String::from_utf8(body).unwrap(),
            status: None,
        };
        let json = delivery.json();
        let mut state = state.lock();
        let nth = state.deliveries.len();
        state.deliveries.push(delivery);
        changed.wait_while(&mut state, |state| (state.answer)(&json).is_none());
        let status = (state.answer)(&json).unwrap();
        state.deliveries[nth].status = Some(status);
        drop(state);
        write!(
            stream.get_mut(),
            "HTTP/1.1 {status} Test\r\nLocation: /elsewhere\r\nContent-Length: 2\r\n\r\nok"
        )?;
        stream.get_mut().flush()?;
    }
}
