//! Mocks of Midtrans and Xendit on loopback.
//!
//! They are written from the gateways' references and SDKs, so that they do not share the mistakes
//! of our clients. A comment names the source of each behaviour, or begins with "Assumption" if the
//! sources are silent. Payment ids have the documented prefixes, but are shorter than real ones.

pub mod books;
mod http;
pub mod midtrans;
pub mod script;
pub mod xendit;

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use rustls::{ServerConnection, StreamOwned};

use self::books::{Books, Charge};
use self::http::{Request, Response};
use self::script::Script;

/// A gateway's API. It returns `None` if the caller gets no response.
type Api = fn(&mut Books, &Request) -> Option<Response>;

pub struct Gateways {
    pub midtrans: SocketAddr,
    pub xendit: SocketAddr,
    books: Arc<Mutex<Books>>,
}

impl Gateways {
    pub fn start() -> Self {
        let books = Arc::<Mutex<Books>>::default();
        let midtrans = listen(midtrans::respond, &books);
        let xendit = listen(xendit::respond, &books);
        Self { midtrans, xendit, books }
    }

    /// Starts the mocks with a Midtrans that answers from `script`.
    pub fn scripted(script: Script) -> Self {
        let gateways = Self::start();
        gateways.books().script = Some(script);
        gateways
    }

    /// Locks the books, and returns the script of [`Self::scripted`].
    pub fn script(&self) -> MappedMutexGuard<'_, Script> {
        MutexGuard::map(self.books(), |books| books.script.as_mut().unwrap())
    }

    /// Both gateways stall until the guard is dropped, so a statement takes at most one.
    pub fn books(&self) -> MutexGuard<'_, Books> {
        self.books.lock()
    }

    /// Locks the books, and returns one payment.
    pub fn charge(&self, id: &str) -> MappedMutexGuard<'_, Charge> {
        MutexGuard::map(self.books(), |books| books.charges.get_mut(id).unwrap())
    }

    pub fn add(&self, charge: Charge) {
        self.books().charges.insert(charge.id.clone(), charge);
    }
}

fn listen(api: Api, books: &Arc<Mutex<Books>>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let books = Arc::downgrade(books);
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let Some(books) = books.upgrade() else { return };
            // An error means that the node was killed, gave up, or rejected the certificate.
            std::thread::spawn(move || drop(accept(api, stream, &books)));
        }
    });
    address
}

fn accept(api: Api, stream: TcpStream, books: &Mutex<Books>) -> io::Result<()> {
    let tls = books.lock().tls.clone();
    let Some(tls) = tls else {
        return serve(api, stream, books);
    };
    let connection = ServerConnection::new(tls).unwrap();
    serve(api, StreamOwned::new(connection, stream), books)
}

fn serve(api: Api, mut stream: impl Read + Write, books: &Mutex<Books>) -> io::Result<()> {
    let request = Request::read(&mut stream)?;
    books.lock().calls += 1;
    let response = api(&mut books.lock(), &request);
    let Some(response) = response else {
        return stream.read_to_end(&mut Vec::new()).map(drop);
    };

    let delay = books.lock().delay;
    std::thread::sleep(delay);
    while request.method == "POST" && books.lock().holds_responses {
        std::thread::sleep(Duration::from_millis(5));
    }
    response.write(&mut stream)
}
