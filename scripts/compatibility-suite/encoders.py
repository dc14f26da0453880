"""Formats, and the command by which each encoder sends a tone in one."""

import zlib
from pathlib import Path

from process import output

FFMPEG = "ffmpeg -nostdin -v error"
# Name: ffmpeg's options, ending, MIME type.
FORMATS = {
    "MP3": ("-c:a libmp3lame -b:a 128k", "mp3", "audio/mpeg"),
    "MP3 32 kbit/s": ("-c:a libmp3lame -b:a 32k -ar 22050", "mp3", "audio/mpeg"),
    "AAC": ("-c:a aac -aac_coder fast -b:a 96k", "adts", "audio/aac"),
    "Vorbis": ("-c:a libvorbis -q:a 4", "ogg", "application/ogg"),
    "Vorbis 24 kbit/s": ("-c:a libvorbis -b:a 24k -ar 22050 -ac 1", "ogg", "application/ogg"),
    "Opus": ("-c:a libopus -b:a 96k -compression_level 0", "opus", "application/ogg"),
    "Ogg FLAC": ("-c:a flac -sample_fmt s16", "oga", "application/ogg"),
    "FLAC": ("-c:a flac -sample_fmt s16", "flac", "audio/flac"),
    "WebM Opus": ("-c:a libopus -b:a 96k -compression_level 0 -live 1", "webm", "audio/webm"),
}


def tone(format, options="", hz=440, seconds=100):
    """A file with a tone, and some noise so that it takes as many bytes as music."""
    usual, ending, _ = FORMATS[format]
    making = f"-f lavfi -i 'sine={hz}[a];anoisesrc=a=0.02:r=44100[b];[a][b]amix' -t {seconds} -ac 2 {usual} {options}"
    path = Path(f"tone-{zlib.crc32(making.encode())}.{ending}")
    if not path.exists():
        output(f"{FFMPEG} {making} -f {ending} - > {path}")
    return path


def configuration(port, text):
    path = Path(f"encoder-{port}.conf")
    path.write_text(text)
    path.chmod(0o600)
    return path


def ffmpeg(format, port, password, mount):
    _, ending, mime = FORMATS[format]
    clusters = "-cluster_time_limit 1000" * (ending == "webm")
    url = f"icecast://source:{password}@127.0.0.1:{port}{mount}"
    return f"{FFMPEG} -re -i {tone(format)} -c copy {clusters} -f {ending} -content_type {mime} {url}"


def curl(format, port, password, mount):
    _, ending, mime = FORMATS[format]
    upload = f"curl -sS -T - -u source:{password} -H 'Content-Type: {mime}' http://127.0.0.1:{port}{mount}"
    return f"{FFMPEG} -re -i {tone(format)} -c copy -f {ending} - | {upload}"


def ezstream(format, port, password, mount):
    text = f"""<ezstream><servers><server><hostname>127.0.0.1</hostname><port>{port}</port><password>{password}</password>
        <tls>none</tls></server></servers><streams><stream><mountpoint>{mount}</mountpoint>
        <format>{"MP3" if format == "MP3" else "Ogg"}</format></stream></streams>
        <intakes><intake><filename>{tone(format)}</filename></intake></intakes></ezstream>"""
    return f"ezstream -c {configuration(port, text)}"


def ices2(_format, port, password, mount):
    text = f"""<ices><consolelog>1</consolelog><stream><input><module>stdinpcm</module></input><instance>
        <hostname>127.0.0.1</hostname><port>{port}</port><password>{password}</password><mount>{mount}</mount>
        <encode><quality>4</quality><samplerate>44100</samplerate><channels>2</channels></encode></instance></stream></ices>"""
    return f"{FFMPEG} -re -i {tone('FLAC')} -f s16le - | ices2 {configuration(port, text)}"


def liquidsoap(format, port, password, mount):
    sound = "add([sine(440.), amplify(0.1, noise())])"
    to = f'host="127.0.0.1", port={port}, password="{password}", mount="{mount}"'
    return f"liquidsoap 'output.icecast(%{format.lower()}, {to}, {sound})'"


def gstreamer(format, port, password, mount):
    encode = "lamemp3enc target=bitrate cbr=true" if format == "MP3" else "vorbisenc ! oggmux"
    send = f"shout2send sync=true ip=127.0.0.1 port={port} password={password} mount={mount}"
    return f"gst-launch-1.0 -q filesrc location={tone('FLAC')} ! flacparse ! flacdec ! audioconvert ! {encode} ! {send}"


def butt(format, port, password, mount):
    text = (
        "[main]\nserver = s\nsrv_ent = s\nnum_of_srv = 1\nnum_of_icy = 0\nconnect_at_startup = 1\ncheck_for_update = 0\n"
        f"[audio]\ndevice = 0\nsamplerate = 48000\nbitrate = 128\nchannel = 2\ncodec = {format.lower()}\n"
        f"[s]\naddress = 127.0.0.1\nport = {port}\npassword = {password}\ntype = 1\ntls = 0\nmount = {mount}\nusr = source\n"
    )
    Path(".asoundrc").write_text("pcm.!default { type pulse }\n")
    return f"PULSE_SOURCE=tone.monitor xvfb-run -a -n {port} butt -c {configuration(port, text)}"


ROWS = [(ffmpeg, format) for format in FORMATS] + [
    (ezstream, "MP3"),
    (ezstream, "Vorbis"),
    (ices2, "Vorbis"),
    (liquidsoap, "MP3"),
    (liquidsoap, "Opus"),
    (gstreamer, "MP3"),
    (gstreamer, "Vorbis"),
    (butt, "MP3"),
    (butt, "Opus"),
    (curl, "MP3"),
]
