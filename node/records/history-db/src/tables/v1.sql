CREATE TABLE writers (
    id INTEGER PRIMARY KEY,
    node TEXT NOT NULL,
    seq INTEGER NOT NULL,
    heartbeat_ms INTEGER NOT NULL
) STRICT;

CREATE TABLE records (
    writer INTEGER NOT NULL,
    id INTEGER NOT NULL,
    seq INTEGER NOT NULL,
    kind INTEGER NOT NULL, -- 0: listener connection, 1: play, 2: source
    length_class INTEGER NOT NULL, -- 0: open
    crc INTEGER NOT NULL,
    mount TEXT NOT NULL,
    start_ms INTEGER NOT NULL,
    end_ms INTEGER,
    listener INTEGER, bytes INTEGER, bytes_per_second INTEGER, player TEXT, country TEXT, transport TEXT,
    text TEXT, title TEXT, artist TEXT, album TEXT, label TEXT, isrc TEXT,
    dj TEXT, source_kind TEXT, agent TEXT,
    PRIMARY KEY (writer, id)
) STRICT;
CREATE INDEX records_by_seq ON records (writer, seq);
CREATE INDEX records_by_time ON records (kind, length_class, start_ms, writer, id, end_ms);

CREATE TABLE days (
    start_ms INTEGER PRIMARY KEY,
    end_ms INTEGER NOT NULL,
    date TEXT NOT NULL,
    sealed INTEGER NOT NULL,
    listened_ms INTEGER NOT NULL
) STRICT;

CREATE TABLE totals (
    day INTEGER NOT NULL REFERENCES days ON DELETE CASCADE,
    dimension INTEGER NOT NULL, -- 0: all listeners, 1: country, 2: player
    mount TEXT NOT NULL, -- empty: all mounts
    value TEXT NOT NULL,
    totals BLOB NOT NULL,
    UNIQUE (day, dimension, mount, value)
) STRICT;

CREATE TABLE expiry (
    sessions_ms INTEGER NOT NULL,
    totals_ms INTEGER NOT NULL
) STRICT;
INSERT INTO expiry VALUES (0, 0);
