//! Reads the tags of MP4 files with lofty.

use std::{
    io::{BufReader, Seek},
    panic::{AssertUnwindSafe, catch_unwind},
};

use lofty::{
    config::{GlobalOptions, ParseOptions, ParsingMode, apply_global_options},
    file::AudioFile,
    mp4::{AtomData, AtomIdent, Ilst, Mp4File},
    tag::Accessor,
};

use crate::{
    TagError,
    fields::{Field, RawTag},
    source::{READ_BYTES_MAX, Source},
};

/// lofty reads the list of items as a whole, so it fails if the pictures exceed the source's budget.
pub(super) fn read(source: &mut Source<'_>) -> Result<RawTag, TagError> {
    // These options belong to the current thread.
    apply_global_options(GlobalOptions::new().allocation_limit(READ_BYTES_MAX).use_custom_resolvers(false));
    let options = ParseOptions::new().read_properties(false).parsing_mode(ParsingMode::Relaxed);
    let parse = || {
        source.rewind().ok()?;
        let file = Mp4File::read_from(&mut BufReader::new(source), options).ok()?;
        // Without the list, the file may have the tags of QuickTime or 3GP.
        Some(file.ilst().map(of_ilst).ok_or(TagError::Unsupported))
    };
    // lofty has assertions that a damaged file can break.
    catch_unwind(AssertUnwindSafe(parse)).ok().flatten().unwrap_or(Err(TagError::Damaged))
}

fn of_ilst(ilst: &Ilst) -> RawTag {
    let mut tag = RawTag::default();
    for atom in ilst {
        let field = field_of(atom.ident());
        for data in atom.data() {
            match (data, field) {
                (AtomData::UTF8(text) | AtomData::UTF16(text), Some(field)) => tag.add_text(field, text),
                (AtomData::Picture(picture), _) => tag.add_picture(picture.pic_type().as_u8(), picture.data()),
                _ => {}
            }
        }
    }
    if let Some(number) = ilst.track() {
        tag.add_text(Field::TrackNumber, &number.to_string());
    }
    tag
}

fn field_of(ident: &AtomIdent<'_>) -> Option<Field> {
    match ident {
        AtomIdent::Freeform { name, .. } => Field::by_name(name.as_bytes()),
        AtomIdent::Fourcc(id) => match id {
            b"\xa9ART" => Some(Field::Artist),
            b"aART" => Some(Field::AlbumArtist),
            b"\xa9nam" => Some(Field::Title),
            b"\xa9alb" => Some(Field::Album),
            b"\xa9pub" => Some(Field::PUBLISHER),
            b"\xa9gen" => Some(Field::Genre),
            b"\xa9day" => Some(Field::Date),
            b"\xa9wrt" | b"\xa9com" => Some(Field::Composer),
            _ => None,
        },
    }
}
