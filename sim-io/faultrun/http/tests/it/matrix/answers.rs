//! How a style writes notes, lists and whole responses.

use std::io::Read;

use flate2::Compression;
use flate2::read::{GzEncoder, ZlibEncoder};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Value, json};
use sim_runtime::Handle;

use super::store::{Fields, now_ms, text_of};
use super::style::{Envelope, List, Order, Style, Transfer, Values, Views};
use crate::harness::{Request, Response};

const PAGE_SIZE: usize = 5;
const CAP: usize = 10;
const OVERDUE_MS: u64 = 4_000;

/// A note that is about to be shown.
#[derive(Clone)]
pub(super) struct Row<'a> {
    pub(super) folder: &'a str,
    pub(super) id: Value,
    pub(super) fields: Fields,
    pub(super) age_ms: u64,
}

impl Row<'_> {
    pub(super) fn path(&self, style: Style) -> String {
        const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'/');

        let id = text_of(&self.id);
        format!(
            "{}{}/{}/{}",
            style.base(),
            self.folder,
            style.item_segment(),
            utf8_percent_encode(&id, ESCAPED)
        )
    }

    pub(super) fn shown(&self, style: Style) -> Value {
        let mut note =
            Value::from_iter(self.fields.iter().filter_map(|(name, value)| self.member(style, name, value)));
        if style.values == Values::Counters {
            note["age"] = json!(self.age_ms);
            note["now"] = json!(now_ms());
            note["trace"] = json!(format!("{:x}", Handle::current().now_ns()));
        }

        match style.envelope {
            Envelope::JsonApi => return json!({"type": "notes", "id": text_of(&self.id), "attributes": note}),
            Envelope::Hal => {
                note["_links"]["self"]["href"] = json!(format!("http://web:8000{}", self.path(style)))
            }
            _ => note[style.id_member()] = self.id.clone(),
        }
        note
    }

    fn member<'a>(&self, style: Style, name: &'a str, value: &Value) -> Option<(&'a str, Value)> {
        let value = match (style.values, name, value) {
            (Values::Capitals, "title" | "text", Value::String(text)) => json!(text.to_uppercase()),
            (Values::Markup, "text", Value::String(text)) => json!(format!("<p>{text}</p>")),
            (Values::TextPrice, "price", Value::Number(price)) => json!(format!("{price}.00")),
            (Values::AgeingPrice, "price", _) if self.age_ms > 30_000 => json!(self.age_ms / 1_000),
            (Values::Renamed, "title", _) => return Some(("heading", value.clone())),
            (Values::NoCity, "city", _) => return None,
            _ => value.clone(),
        };
        Some((name, value))
    }
}

pub(super) fn wrapped(style: Style, body: Value) -> Value {
    match style.envelope {
        Envelope::Data | Envelope::JsonApi => Value::from_iter([("data", body)]),
        Envelope::Result => Value::from_iter([("success", json!(true)), ("result", body)]),
        Envelope::None | Envelope::Hal | Envelope::Array => body,
    }
}

/// `rows` are all notes, the oldest first.
pub(super) fn list(style: Style, mut rows: Vec<Row<'_>>, request: &Request) -> Response {
    if style.list == List::Capped {
        rows.drain(..rows.len().saturating_sub(CAP));
    }
    match style.order {
        Order::Oldest => {}
        Order::Newest => rows.reverse(),
        Order::Title => {
            rows.sort_by(|one, other| other.fields["title"].as_str().cmp(&one.fields["title"].as_str()))
        }
    }
    if style.views == Views::Summary {
        rows.iter_mut().for_each(|row| row.fields.retain(|name, _| name == "title"));
    }

    let notes = rows.iter().map(|row| row.shown(style));
    let body = match style.list {
        List::Array | List::Capped => notes.collect(),
        List::Counted => json!({"total": rows.len(), "items": Value::from_iter(notes)}),
        List::Map => rows.iter().map(|row| text_of(&row.id)).zip(notes).collect(),
        List::Lines => {
            let lines = String::from_iter(notes.map(|note| note.to_string() + "\n"));
            return Response::text(200, "application/x-ndjson", &lines);
        }
        List::Sections => {
            let overdue = rows.iter().filter(|row| row.age_ms > OVERDUE_MS).map(|row| row.shown(style));
            json!({"items": Value::from_iter(notes), "overdue": Value::from_iter(overdue)})
        }
        _ => return page(style, &rows, request),
    };
    Response::json(200, wrapped(style, body))
}

fn page(style: Style, rows: &[Row<'_>], request: &Request) -> Response {
    let given = request.query.get(style.page_parameter().unwrap_or("from"));
    let given: usize = given.and_then(|text| text.trim_start_matches('c').parse().ok()).unwrap_or(0);
    let first = match style.list {
        List::Page => given.saturating_sub(1) * PAGE_SIZE,
        List::PageFromZero => given * PAGE_SIZE,
        _ => given,
    };
    let notes = Value::from_iter(rows.iter().skip(first).take(PAGE_SIZE).map(|row| row.shown(style)));

    let next = Some(first + PAGE_SIZE).filter(|next| *next < rows.len());
    let cursor = next.map(|next| format!("c{next}"));
    let filter = request.query.get("user_id").map(|id| format!("&user_id={id}")).unwrap_or_default();
    let link = |origin: &str| next.map(|next| format!("{origin}{}?from={next}{filter}", request.path));

    let body = match style.list {
        List::Cursor => json!({"items": notes, "meta": {"next_cursor": cursor}}),
        List::EndCursor => {
            json!({"nodes": notes, "pageInfo": {"hasNextPage": next.is_some(), "endCursor": cursor}})
        }
        List::NextUrl => json!({"results": notes, "next": link("http://web:8000")}),
        List::ForeignUrl => json!({"results": notes, "next": link("https://notes.example")}),
        List::Hal => {
            json!({"_embedded": {"notes": notes}, "_links": {"next": link("").map(|it| json!({"href": it}))}})
        }
        List::OData => json!({"value": notes, "@odata.nextLink": link("")}),
        _ => notes,
    };

    let status = if style.list == List::Partial && next.is_some() { 206 } else { 200 };
    let response = Response::json(status, wrapped(style, body));
    match link("").filter(|_| matches!(style.list, List::LinkHeader | List::Partial)) {
        Some(link) => response.header("Link", format!("<{link}>; rel=\"next\"")),
        None => response,
    }
}

pub(super) fn encoded(style: Style, response: Response) -> Response {
    let plain = &response.body[..];
    let mut body = Vec::new();
    let header = match style.transfer {
        _ if plain.is_empty() => return response,
        Transfer::Length => return response,
        Transfer::UntilClose => return response.header("Connection", "close"),
        Transfer::ByteOrderMark => {
            return Response { body: ["\u{feff}".as_bytes(), plain].concat(), ..response };
        }
        Transfer::Gzip => {
            GzEncoder::new(plain, Compression::fast()).read_to_end(&mut body).unwrap();
            ("Content-Encoding", "gzip")
        }
        Transfer::Deflate => {
            ZlibEncoder::new(plain, Compression::fast()).read_to_end(&mut body).unwrap();
            ("Content-Encoding", "deflate")
        }
        Transfer::Chunked => {
            for chunk in plain.chunks(100).chain([&[][..]]) {
                body.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
            }
            ("Transfer-Encoding", "chunked")
        }
    };
    Response { body, ..response }.header(header.0, header.1)
}
