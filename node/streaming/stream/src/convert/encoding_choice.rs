//! Finds the ffmpeg options that reproduce a mount's format, by encoding a sample with each candidate.

use autoradio_media::{Encoding, Format};

/// Returns the first encoding whose output is compatible with `wanted`, and the format of that output. If none is
/// compatible, returns the first one that ffmpeg can produce. A group is tried only if ffmpeg can produce nothing in the
/// groups before it. Returns `None` if the sample has no audio.
///
/// `encode_sample` runs ffmpeg with the given output options, and returns the output.
///
/// # Errors
/// The last error of `encode_sample`, if no encoding works.
pub async fn choose_encoding<E, F: Future<Output = Result<Vec<u8>, E>>>(
    groups: Vec<Vec<Encoding>>,
    wanted: Option<&Format>,
    encode_sample: impl Fn(String) -> F,
) -> Result<Option<(Encoding, Format)>, E> {
    let (mut nearest, mut failure) = (None, None);
    for candidates in groups {
        for encoding in candidates {
            let encoded = encode_sample(encoding.options.clone()).await;
            match encoded.map(|sample| Format::of_file(encoding.content_type, &sample.into())) {
                Ok(Some(format)) if wanted.is_none_or(|wanted| wanted.is_compatible_with(&format)) => {
                    return Ok(Some((encoding, format)));
                }
                Ok(Some(format)) => nearest = nearest.or(Some((encoding, format))),
                Ok(None) => {}
                Err(why) => failure = Some(why),
            }
        }
        if nearest.is_some() {
            return Ok(nearest);
        }
    }
    failure.map_or(Ok(None), Err)
}
