//! One HTTP/1.1 request and its answer, on a simulated connection of their own.

use std::error::Error;
use std::io::Read;
use std::net::SocketAddr;

use flate2::read::{MultiGzDecoder, ZlibDecoder};
use futures::{AsyncReadExt, AsyncWriteExt};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use sim_io::net::TcpStream;
use ureq_proto::client::state::{RecvBody, RecvResponse};
use ureq_proto::client::{Call, RecvResponseResult, SendRequestResult};
use ureq_proto::{BodyMode, http};

use super::answer::{Answer, Silence};
use crate::openapi::MAX_BYTES;
use crate::plan::request::{Body, Field, Method, Request};

const BUFFER_BYTES: usize = 64 << 10;
const BOUNDARY: &str = "faultrun-boundary";
const ESCAPED: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'{').add(b'}').add(b'#');

pub(crate) fn escaped(path: &str) -> String {
    utf8_percent_encode(path, ESCAPED).to_string()
}

/// The media type and the text of a body.
pub(crate) fn encode(body: &Body) -> Option<(String, String)> {
    Some(match body {
        Body::None => return None,
        Body::Text(text) => ("text/plain".to_owned(), text.clone()),
        Body::Json(json) => ("application/json".to_owned(), json.to_string()),
        Body::Form { fields, is_multipart: false } => {
            let mut text = form_urlencoded::Serializer::new(String::new());
            text.extend_pairs(fields.iter().map(|field| (&field.name, &field.value)));
            ("application/x-www-form-urlencoded".to_owned(), text.finish())
        }
        Body::Form { fields, is_multipart: true } => {
            let part = |Field { name, value, file_name }: &Field| {
                let file =
                    file_name.as_ref().map(|it| format!("; filename={it:?}\r\nContent-Type: text/plain"));
                let file = file.unwrap_or_default();
                format!(
                    "--{BOUNDARY}\r\nContent-Disposition: form-data; name={name:?}{file}\r\n\r\n{value}\r\n"
                )
            };
            let parts: String = fields.iter().map(part).collect();
            (format!("multipart/form-data; boundary={BOUNDARY}"), format!("{parts}--{BOUNDARY}--\r\n"))
        }
    })
}

/// `request` has no placeholders, and has the header `Host`.
pub(crate) async fn exchange(address: SocketAddr, request: &Request) -> Result<Answer, Silence> {
    let (bytes, mut call) = serialize(request).map_err(|error| Silence::Invalid(error.to_string()))?;
    let mut stream = TcpStream::connect(address).await.map_err(|_| Silence::Refused)?;
    stream.write_all(&bytes).await.map_err(|_| Silence::Closed)?;
    let mut input = Input { stream, bytes: Vec::new() };
    let head = loop {
        let (used, head) = call.try_response(&input.bytes, false).map_err(|_| Silence::NotHttp)?;
        input.bytes.drain(..used);
        match head {
            Some(head) if call.can_proceed() => break head.into_parts().0,
            _ if used > 0 || input.read().await? => {}
            _ => return Err(Silence::Closed),
        }
    };
    let body = match call.proceed() {
        Some(RecvResponseResult::RecvBody(call)) => read_body(call, input, head.status.as_u16()).await?,
        _ => Vec::new(),
    };
    let body = decoded(&head, body)?;
    Ok(Answer::new(&request.path, head, String::from_utf8_lossy_owned(body)))
}

/// Some servers compress although they are asked not to.
fn decoded(head: &http::response::Parts, body: Vec<u8>) -> Result<Vec<u8>, Silence> {
    let coding = head.headers.get("content-encoding").filter(|_| !body.is_empty());
    let decoder: Box<dyn Read> = match coding.map(|name| name.as_bytes().to_ascii_lowercase()).as_deref() {
        Some(b"gzip" | b"x-gzip") => Box::new(MultiGzDecoder::new(&body[..])),
        Some(b"deflate") => Box::new(ZlibDecoder::new(&body[..])),
        _ => return Ok(body),
    };

    let mut plain = Vec::new();
    match decoder.take(MAX_BYTES as u64 + 1).read_to_end(&mut plain) {
        Ok(length) if length > MAX_BYTES => Err(Silence::TooLarge),
        Ok(_) => Ok(plain),
        Err(_) => Err(Silence::CutOff(head.status.as_u16())),
    }
}

fn serialize(request: &Request) -> Result<(Vec<u8>, Call<RecvResponse>), Box<dyn Error>> {
    let (media_type, body) = encode(&request.body).unzip();
    let body = body.or((!matches!(request.method, Method::Get | Method::Delete)).then(String::new));
    let usual = [
        ("Accept", "*/*"),
        ("Accept-Encoding", "identity"),
        ("User-Agent", "faultrun"),
        ("Connection", "close"),
    ];
    let usual = usual.into_iter().chain(media_type.as_deref().map(|name| ("Content-Type", name)));
    let length = body.as_ref().map(|body| body.len().to_string());
    let own = request.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let mut head =
        http::Request::builder().method(request.method.name()).uri(escaped(&request.path)).body(())?;
    for (name, value) in usual.chain(own).chain(length.as_deref().map(|it| ("Content-Length", it))) {
        head.headers_mut().insert(http::HeaderName::try_from(name)?, value.try_into()?);
    }
    let mut call = Call::new(head)?;
    body.iter().for_each(|_| call.force_send_body());
    let (mut call, mut bytes) = (call.proceed(), vec![0; BUFFER_BYTES]);
    let written = call.write(&mut bytes)?;
    bytes.truncate(written);
    capitalize_names(&mut bytes);
    let call = match call.proceed()? {
        Some(SendRequestResult::RecvResponse(call)) => Some(call),
        Some(SendRequestResult::SendBody(mut call)) => {
            bytes.extend(body.unwrap_or_default().into_bytes());
            call.consume_direct_write(bytes.len() - written)?;
            call.proceed()
        }
        _ => None,
    };
    Ok((bytes, call.ok_or("its headers are too long, or not supported")?))
}

/// Small servers know `Content-Length` only as browsers and curl write it.
fn capitalize_names(head: &mut [u8]) {
    for line in head.split_mut(|byte| *byte == b'\n').skip(1) {
        let name = line.split_mut(|byte| *byte == b':').next().unwrap_or_default();
        name.split_mut(|byte| *byte == b'-').filter_map(<[u8]>::first_mut).for_each(u8::make_ascii_uppercase);
    }
}

struct Input {
    stream: TcpStream,
    /// Those that are not parsed yet.
    bytes: Vec<u8>,
}

impl Input {
    /// Returns false at the end of the stream.
    async fn read(&mut self) -> Result<bool, Silence> {
        if self.bytes.len() > BUFFER_BYTES {
            return Err(Silence::TooLarge);
        }
        let mut buffer = vec![0; BUFFER_BYTES];
        let count = self.stream.read(&mut buffer).await.map_err(|_| Silence::Closed)?;
        self.bytes.extend_from_slice(&buffer[..count]);
        Ok(count > 0)
    }
}

async fn read_body(mut call: Call<RecvBody>, mut input: Input, status: u16) -> Result<Vec<u8>, Silence> {
    let (mut body, mut buffer) = (Vec::new(), vec![0; BUFFER_BYTES]);
    let ends_at_close = matches!(call.body_mode(), BodyMode::CloseDelimited);
    while ends_at_close || !call.can_proceed() {
        let (used, count) = call.read(&input.bytes, &mut buffer).map_err(|_| Silence::NotHttp)?;
        input.bytes.drain(..used);
        body.extend_from_slice(&buffer[..count]);
        if body.len() > MAX_BYTES {
            return Err(Silence::TooLarge);
        }
        // A server that has not read all of the request ends its answer with a reset.
        if used == 0 && !input.read().await.unwrap_or(false) {
            return if ends_at_close { Ok(body) } else { Err(Silence::CutOff(status)) };
        }
    }
    Ok(body)
}
