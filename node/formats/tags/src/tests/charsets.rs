use encoding_rs::Encoding;

use super::*;

fn encoded(charset: &str, text: &str) -> Vec<u8> {
    Encoding::for_label(charset.as_bytes()).unwrap().encode(text).0.into_owned()
}

/// Stores each `Artist: Title` in ID3v1, in ID3v2 marked as Latin-1, and in an INFO list.
fn assert_survive(songs: &[(&str, &str)]) {
    let mut wrong = Vec::new();
    for (charset, song) in songs {
        let [artist, title] = <[&str; 2]>::from(song.split_once(": ").unwrap()).map(|text| encoded(charset, text));
        let v2 = id3v2(3, &[("TPE1", &[b"\0", &artist[..]].concat()), ("TIT2", &[b"\0", &title[..]].concat())]);
        let v1 = id3v1(&artist, &title);
        for tags in [read(&[&mp3(), &v1]), read(&[&v2, &mp3(), &v1]), read(&[&wav(&[info(&artist, &title)])])] {
            wrong.extend(Some(shown(&tags)).filter(|found| found != song));
        }
    }
    wrong.dedup();
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn western_text_stays_western() {
    let songs = [
        "Zoë Müller: Café",
        "Señor: Canción",
        "Chœur: Don’t Stop",
        "Beyoncé: Déjà Vu",
        "Björk: Jóga",
        "Mötley Crüe: Home",
        "Sigur Rós: Hoppípolla",
        "Motörhead: Ace",
        "Céline Dion: Où es-tu",
        "Mylène Farmer: Désenchantée",
        "Tiësto: Été",
        "João Gilberto: Coração",
        "Maná: ¿Dónde jugarán los niños?",
        "Die Ärzte: Grüße",
        "Røyksopp: Så længe",
        "MØ: Kamikaze",
        "Ann: It’s “Over”",
        "Ann: Nº 1",
        "Ann: ¡Olé!",
        "Käärijä: Yö",
        "Måneskin: Città",
        "Ann: Perché è così",
        "Ann: À la",
        "Ann: Rock´n´Roll",
        "Ann: ÄÖÜ",
        "Ann: 360°",
        "Ann: 9½ Weeks",
        "RENÉ: ÉTÉ",
        "Niña: Mañana",
        "Eivør: Trøllabundin",
    ];
    assert_survive(&songs.map(|song| ("windows-1252", song)));
}

/// AzuraCast issues 728, 2010, 2044 and 2798 name Greek, Hebrew, Thai and Russian.
#[test]
fn other_scripts_are_guessed_from_all_fields() {
    assert_survive(&[
        ("windows-1251", "Кино: Группа крови"),
        ("windows-1251", "Ария: Я"),
        ("windows-1251", "DJ Smash: Волна"),
        ("windows-1251", "ДДТ: Осень"),
        ("windows-1250", "Czesław Niemen: Dziwny jest ten świat"),
        ("windows-1250", "Karel Kryl: Bratříčku, zavírej vrátka"),
        ("windows-1253", "Μίκης Θεοδωράκης: Άρνηση"),
        ("windows-1254", "Barış Manço: Dağlar Dağlar"),
        ("windows-1255", "אריק איינשטיין: עוף גוזל"),
        ("windows-874", "คาราบาว: วณิพก"),
        ("shift_jis", "宇多田ヒカル: 花"),
        ("gbk", "周杰伦: 晴天"),
        ("gbk", "王菲: 红豆"),
        ("big5", "鄧麗君: 月亮代表我的心"),
        ("euc-kr", "아이유: 좋은 날"),
        ("utf-8", "Zoë: Été"),
        ("utf-8", "Кино: 花"),
    ]);
}

#[test]
fn character_that_id3v1_cuts_in_half_is_dropped() {
    for (charset, title, kept) in [
        ("shift_jis", "Aあいうえおかきくけこさしすせそ", "宇多田: Aあいうえおかきくけこさしすせ"),
        ("utf-8", "Aあいうえおかきくけこ", "宇多田: Aあいうえおかきくけ"),
    ] {
        assert_eq!(shown(&read(&[&mp3(), &id3v1(&encoded(charset, "宇多田"), &encoded(charset, title))])), kept);
    }
}

#[test]
fn tags_of_one_file_may_differ_in_charset() {
    let v2 = id3v2(3, &[("TPE1", "\0Zoë".as_bytes()), ("TALB", b"\x03Caf\xe9")]);
    let tags = read(&[&v2, &mp3(), &id3v1(b"Zo\xeb", b"\xc9t\xe9")]);
    assert_eq!([shown(&tags), tags.album], ["Zoë: Été", "Café"]);
}

#[test]
fn texts_are_composed_on_one_line_and_bounded() {
    let long = format!("\x03{}", "é".repeat(20_000));
    let tags =
        read(&[&id3v2(4, &[("TIT2", "\x03 e\u{301}\r\n\u{202e}b ".as_bytes()), ("TALB", long.as_bytes())]), &mp3()]);
    assert_eq!([tags.title, tags.album], ["é b".to_owned(), "é".repeat(128)]);
}
