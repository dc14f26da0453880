//! Text output of `list-files`.

use autoradio_proto::admin::FileInfo;

use crate::base::output::{
    OutputStyle,
    table::{Column, table},
};

/// The table of uploaded files.
pub(crate) fn files(files: &[FileInfo], style: OutputStyle) -> String {
    if files.is_empty() {
        return "No files. To upload one: radioctl put-file night.mp3\n".into();
    }
    let row = |file: &FileInfo| {
        let state =
            |mount: &String| if file.ready.contains(mount) { mount.clone() } else { format!("{mount} (not ready)") };
        let mounts: Vec<_> = file.mounts.iter().map(state).collect();
        vec![file.name.clone(), file.bytes.div_ceil(1_024).to_string(), mounts.join(", ")]
    };
    let columns = [("FILE", Column::Text), ("KIB", Column::Number), ("USED BY", Column::Text)];
    table(style, &columns, files.iter().map(row).collect())
}
