//! Generates random requests from the service descriptors. Each field gets a value of its type, usually a plausible
//! one.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use fastrand::Rng;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, Value, prost::Message};

use crate::{
    call::{Call, Method},
    house::Login,
};

/// The largest generated request. It is slightly above etcd's request size limit, so that both sides of the limit are
/// tested.
const REQUEST_BYTES_MAX: usize = 1_600_000;
/// The deepest nesting of messages. The server rejects a depth of 16 or more.
const DEPTH_MAX: usize = 20;
/// Methods that are called less often than others.
const RARE_METHODS: [&str; 2] = ["/AuthEnable", "/AuthDisable"];
/// The number of key names. It is small, so that requests touch the same keys.
const KEYS: usize = 60;

/// Makes the requests of one client.
pub(crate) struct Generator {
    rng: Rng,
    /// The bytes that may still be added to the current request.
    left: usize,
    revision: i64,
}

impl Generator {
    pub(crate) fn new(seed: u64) -> Self {
        Self { rng: Rng::with_seed(seed), left: 0, revision: 0 }
    }

    fn one_in(&mut self, n: usize) -> bool {
        self.rng.usize(..n) == 0
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.rng.usize(..all.len())]
    }

    /// Picks the login for the next request. Three kinds of client have a fixed login, and the fourth picks at random.
    pub(crate) fn login(&mut self, kind: usize) -> Login {
        let any = self.rng.usize(..4);
        match if kind % 4 == 3 { any } else { kind % 4 } {
            0 => Login::Anonymous,
            1 => Login::User,
            2 => Login::Root,
            _ => Login::InvalidToken,
        }
    }

    /// Generates the next call. `revision` is a recent revision of the store.
    pub(crate) fn call(&mut self, methods: &[Method], revision: i64) -> Call {
        self.revision = revision;
        let mut method = &methods[self.rng.usize(..methods.len())];
        // Usually pick another method instead of enabling or disabling auth. If auth were toggled too often, hardly any
        // other request would succeed.
        while RARE_METHODS.iter().any(|name| method.path.ends_with(name)) && !self.one_in(30) {
            method = &methods[self.rng.usize(..methods.len())];
        }
        let count = if method.streams { 1 + self.rng.usize(..6) } else { usize::from(!self.one_in(200)) };
        let messages = (0..count).map(|_| self.request(&method.input)).collect();
        let reads = self.pick(&[1, 1, 1, 2, 20, 0]);
        let stays_ms =
            if method.streams { self.rng.u64(..1_000) } else { self.pick(&[0, 0, 0, 0, 0, 0, 0, 0, 0, 500]) };
        let stays = Duration::from_millis(stays_ms);
        Call { method: method.path.clone(), messages, reads, open: method.streams, linger: stays }
    }

    fn request(&mut self, of: &MessageDescriptor) -> Bytes {
        // One request in forty is large.
        self.left = if self.one_in(40) { self.rng.usize(..REQUEST_BYTES_MAX) } else { 4_000 };
        if self.one_in(30) {
            let length = self.rng.usize(..=self.left);
            return self.noise(length);
        }
        let bytes = self.message(of, 0).encode_to_vec();
        // Do not corrupt a request that names the cluster's internal keys. The result could change the mount that the
        // test listens to.
        let names_own = bytes.windows(OWN_PREFIX.len()).any(|word| word == OWN_PREFIX.as_bytes());
        if self.one_in(10) && !names_own { self.damaged(bytes) } else { bytes.into() }
    }

    fn noise(&mut self, length: usize) -> Bytes {
        let mut bytes = vec![0; length];
        self.rng.fill(&mut bytes);
        bytes.into()
    }

    fn damaged(&mut self, mut bytes: Vec<u8>) -> Bytes {
        for _ in 0..1 + self.rng.usize(..4) {
            let place = self.rng.usize(..=bytes.len());
            match self.rng.usize(..3) {
                0 => bytes.truncate(place),
                1 => bytes.insert(place, self.rng.u8(..)),
                _ => {
                    if let Some(byte) = bytes.get_mut(place) {
                        *byte = self.rng.u8(..);
                    }
                }
            }
        }
        bytes.into()
    }

    fn message(&mut self, of: &MessageDescriptor, depth: usize) -> DynamicMessage {
        let mut message = DynamicMessage::new(of.clone());
        self.left = self.left.saturating_sub(8);
        // Set only one field of each `oneof`.
        let mut fields: Vec<_> = of.fields().filter(|field| field.containing_oneof().is_none()).collect();
        for choice in of.oneofs() {
            let of_it: Vec<_> = choice.fields().collect();
            fields.push(of_it[self.rng.usize(..of_it.len())].clone());
        }
        for field in fields {
            let matters =
                field.containing_oneof().is_some() || matches!(field.name(), "key" | "name" | "role" | "user");
            if self.one_in(if matters { 30 } else { 2 }) {
                continue;
            }
            let value = if field.is_list() { self.list(&field, depth) } else { self.value(&field, depth) };
            message.set_field(&field, value);
        }
        Self::spare_the_listener(&mut message);
        message
    }

    fn list(&mut self, field: &FieldDescriptor, depth: usize) -> Value {
        let most = if self.one_in(30) { 60_000 } else { 4 };
        let (count, mut list) = (self.rng.usize(..most), Vec::new());
        while list.len() < count && self.left > 0 {
            list.push(self.value(field, depth));
            self.left = self.left.saturating_sub(2);
        }
        Value::List(list)
    }

    /// Removes key ranges that start in the cluster's internal keys. A request for such a range could legitimately end
    /// the stream that the test listens to.
    fn spare_the_listener(message: &mut DynamicMessage) {
        let begins_there = message
            .get_field_by_name("key")
            .is_some_and(|key| key.as_bytes().is_some_and(|key| key.starts_with(OWN_PREFIX.as_bytes())));
        if begins_there && message.has_field_by_name("range_end") {
            message.clear_field_by_name("range_end");
        }
    }

    fn value(&mut self, field: &FieldDescriptor, depth: usize) -> Value {
        match field.kind() {
            Kind::Bool => Value::Bool(self.rng.bool()),
            Kind::String => Value::String(self.word(field.name())),
            Kind::Bytes => Value::Bytes(self.bytes(field.name())),
            Kind::Enum(kind) => {
                let numbers: Vec<i32> = kind.values().map(|value| value.number()).collect();
                Value::EnumNumber(if self.one_in(30) { self.rng.i32(..) } else { self.pick(&numbers) })
            }
            Kind::Message(of) => {
                let inner = if depth < DEPTH_MAX && self.left > 0 {
                    self.message(&of, depth + 1)
                } else {
                    DynamicMessage::new(of)
                };
                Value::Message(inner)
            }
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(self.number(field.name())),
            Kind::Uint64 | Kind::Fixed64 => Value::U64(self.number(field.name()).unsigned_abs()),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(self.rng.i32(-2..5)),
            Kind::Uint32 | Kind::Fixed32 => Value::U32(self.rng.u32(..5)),
            Kind::Double => Value::F64(self.rng.f64()),
            Kind::Float => Value::F32(self.rng.f32()),
        }
    }

    fn number(&mut self, name: &str) -> i64 {
        if self.one_in(30) {
            let odd = self.rng.i64(..);
            return self.pick(&[i64::MIN, -1, i64::MAX, odd]);
        }
        let of = |range: Range<i64>, rng: &mut Rng| rng.i64(range);
        match name {
            "lease" | "ID" | "id" | "watch_id" => of(0..20, &mut self.rng),
            "TTL" => of(0..30, &mut self.rng),
            "limit" => of(0..100, &mut self.rng),
            // A revision: usually the current one or a recent one that is still readable.
            _ if self.one_in(2) => 0,
            _ => (self.revision + of(-200..5, &mut self.rng)).max(0),
        }
    }

    fn word(&mut self, name: &str) -> String {
        if self.one_in(50) {
            let length = self.rng.usize(..self.left.clamp(1, 5_000));
            return (0..length).map(|_| self.rng.char(..)).collect();
        }
        let number = self.rng.usize(..5);
        match name {
            "peerURLs" => format!("http://10.99.0.{number}:2380"),
            "hashedPassword" => String::new(),
            "password" => "secret".into(),
            _ => format!("name{number}"),
        }
    }

    fn bytes(&mut self, name: &str) -> Bytes {
        let length = match name {
            // Make a request large by giving it large values.
            "value" if self.left > 10_000 => self.rng.usize(..self.left),
            "value" => self.rng.usize(..200),
            _ if self.one_in(100) => self.rng.usize(..self.left.clamp(1, 100_000)),
            _ => {
                let key = self.key();
                self.left = self.left.saturating_sub(key.len());
                return key;
            }
        };
        self.left = self.left.saturating_sub(length);
        self.noise(length)
    }

    fn key(&mut self) -> Bytes {
        let number = self.rng.usize(..KEYS);
        match self.rng.usize(..40) {
            0 => Bytes::new(),
            1..4 => Bytes::from_static(b"\0"),
            4..10 => Bytes::from(format!("dir/{}/", number % 5)),
            10 => Bytes::from(format!("{OWN_PREFIX}mounts/fuzz{number}")),
            11 => Bytes::from(format!("{OWN_PREFIX}elsewhere")),
            _ => Bytes::from(format!("dir/{}/{number}", number % 5)),
        }
    }
}

/// The prefix of the cluster's own keys.
const OWN_PREFIX: &str = "autoradio/";
