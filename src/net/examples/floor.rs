//! The least that a first sync must do: read, hash, encrypt, send, decrypt, hash, write and sync.
//!
//! It has no index, no temporary names and no key exchange, and trusts its peer. Only
//! `scripts/bench.sh lan-file lan-tree` runs it, in a network of its own.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::UNIX_EPOCH;

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use kith_pieces::sha256::{Method, digests};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const BLOCK_BYTES: u64 = 512 << 10;
/// A block is hashed in parts, side by side.
const PART_BYTES: usize = 32 << 10;
const BUFFER_BYTES: usize = 64 << 10;
const WRITE_BACK_BYTES: u64 = 8 << 20;

/// Carries encrypted messages.
struct Channel<S> {
    stream: S,
    key: LessSafeKey,
    count: u64,
    buffer: Vec<u8>,
}

impl<S> Channel<S> {
    fn new(stream: S) -> Result<Channel<S>> {
        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &[0; 16])?);
        Ok(Channel { stream, key, count: 0, buffer: vec![0; 2 * BLOCK_BYTES as usize] })
    }

    fn next_nonce(&mut self) -> Nonce {
        self.count += 1;
        let mut nonce = [0; 12];
        nonce[4..].copy_from_slice(&self.count.to_be_bytes());
        Nonce::assume_unique_for_key(nonce)
    }
}

fn hashes(block: &[u8]) -> Vec<u8> {
    digests(Method::best(), &Vec::from_iter(block.chunks(PART_BYTES))).concat()
}

impl<S: Write> Channel<S> {
    fn send(&mut self, mut source: impl Read, bytes: usize) -> Result {
        let nonce = self.next_nonce();
        let block = &mut self.buffer[..bytes];
        source.read_exact(block)?;
        let hashes = hashes(block);
        let tag = self.key.seal_in_place_separate_tag(nonce, Aad::empty(), block)?;
        let parts = [&bytes.to_be_bytes(), &hashes[..], block, tag.as_ref()];
        Ok(parts.iter().try_for_each(|part| self.stream.write_all(part))?)
    }

    /// Each file follows a message with its size, date and path.
    fn send_tree(&mut self, directory: &Path) -> Result {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let (path, meta) = (entry.path(), entry.metadata()?);
            if meta.is_dir() {
                self.send_tree(&path)?;
                continue;
            }
            let date = meta.modified()?.duration_since(UNIX_EPOCH)?.as_nanos();
            let head = format!("{} {date} {}", meta.len(), path.display());
            self.send(head.as_bytes(), head.len())?;
            let file = File::open(&path)?;
            for offset in (0..meta.len()).step_by(BLOCK_BYTES as usize) {
                self.send(&file, (meta.len() - offset).min(BLOCK_BYTES) as usize)?;
            }
        }
        Ok(())
    }
}

impl<S: Read> Channel<S> {
    fn receive(&mut self) -> Result<&[u8]> {
        let mut length = [0; size_of::<usize>()];
        self.stream.read_exact(&mut length)?;
        let (bytes, nonce) = (usize::from_be_bytes(length), self.next_nonce());
        let hash_bytes = 32 * bytes.div_ceil(PART_BYTES);
        let message = &mut self.buffer[..hash_bytes + bytes + AES_128_GCM.tag_len()];
        self.stream.read_exact(message)?;
        let (expected, sealed) = message.split_at_mut(hash_bytes);
        let block = self.key.open_in_place(nonce, Aad::empty(), sealed)?;
        if hashes(block) == expected { Ok(block) } else { Err("a hash is wrong".into()) }
    }

    /// An empty message ends the tree.
    fn receive_tree(&mut self) -> Result {
        while let [bytes, date, path] =
            Vec::from_iter(String::from_utf8(self.receive()?.to_vec())?.splitn(3, ' '))[..]
        {
            let file = kith_os::File::from(create(Path::new(path))?);
            for offset in (0..bytes.parse()?).step_by(BLOCK_BYTES as usize) {
                file.write_at(self.receive()?, offset)?;
                if (offset + BLOCK_BYTES).is_multiple_of(WRITE_BACK_BYTES) {
                    file.begin_write_back();
                }
            }
            file.set_modified(date.parse()?)?;
        }
        let is_synced = kith_os::Dir::open_no_follow(Path::new("."))?.sync_file_system()?;
        if is_synced { Ok(()) } else { Err("this disk cannot be synced as a whole".into()) }
    }
}

fn create(path: &Path) -> io::Result<File> {
    match (File::create(path), path.parent()) {
        (Err(error), Some(parent)) if error.kind() == io::ErrorKind::NotFound => {
            fs::create_dir_all(parent).and_then(|()| File::create(path))
        }
        (created, _) => created,
    }
}

fn main() -> Result {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [role, directory, address] = &arguments[..] else {
        return Err("usage: floor send|receive DIRECTORY ADDRESS".into());
    };
    std::env::set_current_dir(directory)?;
    if role == "send" {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        let mut channel = Channel::new(BufWriter::with_capacity(BUFFER_BYTES, &stream))?;
        channel.send_tree(Path::new("."))?;
        channel.send(io::empty(), 0)?;
        channel.stream.flush()?;
        return Ok((&stream).read_exact(&mut [0])?);
    }
    TcpListener::bind(address)?.incoming().try_for_each(|stream| {
        let mut stream = stream?;
        Channel::new(BufReader::with_capacity(BUFFER_BYTES, &stream))?.receive_tree()?;
        Ok(stream.write_all(&[1])?)
    })
}
