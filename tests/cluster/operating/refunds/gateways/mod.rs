//! Mocks of Midtrans and Xendit on loopback.
//!
//! They are written from the gateways' references and SDKs, so that they do not share the mistakes
//! of our clients. A comment names the source of each behaviour, or begins with "Assumption" if the
//! sources are silent. Payment ids have the documented prefixes, but are shorter than real ones.
//!
//! The compatibility guard includes this folder by path, so it uses nothing of the cluster tests.

pub(crate) mod books;
mod http;
pub(crate) mod midtrans;
pub(crate) mod xendit;

use std::io::{self, Read as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

use self::books::{Books, Charge};
use self::http::{Request, Response};

/// A gateway's API. It returns `None` if the caller gets no response.
type Api = fn(&mut Books, &Request) -> Option<Response>;

pub(crate) struct Gateways {
    pub(crate) midtrans: SocketAddr,
    pub(crate) xendit: SocketAddr,
    books: Arc<Mutex<Books>>,
}

impl Gateways {
    pub(crate) fn start() -> Self {
        let books = Arc::<Mutex<Books>>::default();
        let midtrans = listen(midtrans::respond, &books);
        let xendit = listen(xendit::respond, &books);
        Self { midtrans, xendit, books }
    }

    /// Both gateways stall until the guard is dropped, so a statement takes at most one.
    pub(crate) fn books(&self) -> MutexGuard<'_, Books> {
        self.books.lock()
    }

    /// Locks the books, and returns one payment.
    pub(crate) fn charge(&self, id: &str) -> MappedMutexGuard<'_, Charge> {
        MutexGuard::map(self.books(), |books| books.charges.get_mut(id).unwrap())
    }

    pub(crate) fn add(&self, charge: Charge) {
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
            // An error means that the node was killed, or gave up.
            std::thread::spawn(move || drop(serve(api, stream, &books)));
        }
    });
    address
}

fn serve(api: Api, mut stream: TcpStream, books: &Mutex<Books>) -> io::Result<()> {
    let request = Request::read(&stream)?;
    books.lock().calls += 1;
    let response = api(&mut books.lock(), &request);
    let Some(response) = response else {
        return stream.read_to_end(&mut Vec::new()).map(drop);
    };
    while request.method == "POST" && books.lock().holds_responses {
        std::thread::sleep(Duration::from_millis(5));
    }
    response.write(&mut stream)
}
