//! astral-tokio-tar and async_zip.

use std::io;

use async_zip::base::read::stream::ZipFileReader;
use async_zip::base::write::ZipFileWriter;
use async_zip::error::ZipError;
use async_zip::{Compression, ZipEntryBuilder};
use futures_util::stream::try_unfold;
use futures_util::{AsyncWrite, AsyncWriteExt, TryStreamExt};
use sim_calls::{Object, Pipe};
use tokio::io::AsyncReadExt;
use tokio_tar::{Archive, Builder, Entry, Header};

use crate::search;
use crate::session::Session;
use crate::streams::add_stream;

/// The longer one needs an entry of its own.
const PATH_LENGTHS: [usize; 2] = [5, 150];

async fn read_tar_entry(mut entry: Entry<Archive<Pipe>>) -> io::Result<Vec<u8>> {
    assert!(PATH_LENGTHS.contains(&entry.path()?.as_os_str().len()), "another path");
    let mut data = Vec::new();
    entry.read_to_end(&mut data).await?;
    assert!(data.len() as u64 == entry.effective_size(), "an entry ends early");
    Ok(data)
}

#[test]
fn tar() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("writer", "reader");
        object
            .handle("builder", Session::new(Builder::new(near)))
            .op_mut("append", async |session, call| {
                let path = "p".repeat(call.choose(PATH_LENGTHS));
                let data = call.bytes();
                let mut header = Header::new_gnu();
                header.set_size(data.len() as u64);
                session.call(async |tar| tar.append_data(&mut header, path, &data[..]).await).await
            })
            .op_mut("flush", async |session, _| session.call(async |tar| tar.get_mut().flush().await).await)
            .flushes()
            .op_once("finish", async |session, _| {
                session.end(async |tar| tar.into_inner().await?.close().await).await
            })
            .flushes();
        let entries = try_unfold(Archive::new(far).entries().unwrap(), async |mut entries| {
            let Some(entry) = entries.try_next().await? else { return Ok(None) };
            read_tar_entry(entry).await.map(|data| Some((data, entries)))
        });
        add_stream(object, "entries", futures_util::StreamExt::fuse(entries));
    };
    search(declaration).run();
}

fn zip_entry() -> ZipEntryBuilder {
    ZipEntryBuilder::new("name".into(), Compression::Stored)
}

#[test]
fn zip_whole_entries() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("writer", "reader");
        object
            .handle("writer", Session::new(ZipFileWriter::new(near)))
            .op_mut("write_entry", async |session, call| {
                session.call(async |zip| zip.write_entry_whole(zip_entry(), &call.bytes()).await).await
            })
            .op_mut("flush", async |session, _| session.call(async |zip| zip.inner_mut().flush().await).await)
            .flushes()
            .op_once("close", async |session, _| {
                session.end(async |zip| zip.close().await?.close().await.map_err(ZipError::from)).await
            })
            .flushes();
        let entries = try_unfold(ZipFileReader::new(futures_util::io::BufReader::new(far)), async |zip| {
            let Some(mut entry) = zip.next_with_entry().await? else { return Ok(None) };
            let mut data = Vec::new();
            entry.reader_mut().read_to_end_checked(&mut data).await?;
            entry.done().await.map(|zip| Some((data, zip)))
        });
        add_stream(object, "entries", entries);
    };
    search(declaration).run();
}

async fn write_streamed_zip(writer: impl AsyncWrite + Unpin, data: &[u8]) -> Result<(), ZipError> {
    let mut zip = ZipFileWriter::new(writer);
    let mut entry = zip.write_entry_stream(zip_entry()).await?;
    entry.write_all(data).await?;
    entry.close().await?;
    Ok(zip.close().await?.close().await?)
}

/// The reader of streams does not support such entries, so the bytes are compared with an archive in memory.
#[test]
fn zip_streamed_entry() {
    let declaration = async |object: &mut Object| {
        let ends = object.pipe("writer", "reader");
        object
            .handle("ends", ends)
            .op_once("write and read", async |(near, mut far), call| {
                let data = call.bytes();
                let mut expected = Vec::new();
                write_streamed_zip(&mut expected, &data).await?;

                write_streamed_zip(near, &data).await?;
                let archive = crate::mocks::read_bytes(&mut far, expected.len()).await?;
                assert!(archive == expected, "another archive");
                Ok::<_, ZipError>(())
            })
            .must_end();
    };
    search(declaration).run();
}
