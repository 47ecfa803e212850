//! Writes tar archives, including those that no ordinary program would write.

#[derive(Clone, Default)]
pub struct Tar(pub Vec<u8>);

impl Tar {
    /// Entries in the notation of `listing`, and `name=>existing` for a hard link.
    pub fn of(entries: &str) -> Self {
        Self::default().and(entries)
    }

    pub fn and(self, entries: &str) -> Self {
        entries.split_whitespace().fold(self, |tar, entry| {
            if let Some((path, target)) = entry.split_once("->") {
                tar.entry(b'2', path, target, b"")
            } else if let Some((path, target)) = entry.split_once("=>") {
                tar.entry(b'1', path, target, b"")
            } else if entry.ends_with('/') {
                tar.entry(b'5', entry, "", b"")
            } else {
                let (path, text) = entry.split_once('=').unwrap_or((entry, ""));
                tar.entry(b'0', path, "", text.as_bytes())
            }
        })
    }

    /// Records for the next entry.
    pub fn pax(self, records: &[(&str, &str)]) -> Self {
        let record =
            |(key, value): &(&str, &str)| format!("{:04} {key}={value}\n", key.len() + value.len() + 7);
        self.entry(b'x', "pax", "", records.iter().map(record).collect::<String>().as_bytes())
    }

    /// The fields of the owner stay empty, as some builders leave them.
    pub fn entry(mut self, flag: u8, path: &str, target: &str, data: &[u8]) -> Self {
        let (mut header, size) = ([0; 512], format!("{:o}", data.len()));
        for (offset, field) in [(0, path), (100, "755"), (124, &size), (157, target), (257, "ustar")] {
            header[offset..][..field.len()].copy_from_slice(field.as_bytes());
        }
        header[156] = flag;
        set_checksum(&mut header);
        self.0.extend_from_slice(&header);
        self.0.extend_from_slice(data);
        self.0.resize(self.0.len().next_multiple_of(512), 0);
        self
    }
}

pub fn set_checksum(header: &mut [u8]) {
    header[148..156].fill(b' ');
    let sum: u32 = header[..512].iter().map(|&byte| u32::from(byte)).sum();
    header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
}
