"""Makes the manual's pictures from an example station (scripts/screenshots). The test suite does not include this."""

from pathlib import Path

from cluster import run
from playwright.sync_api import Locator, Page, expect
from support import DESKTOP, BrowserTest, eventually

IMAGES = Path(__file__).resolve().parents[4] / "docs/images"
# The pictures are in the repository, the package and the container.
IMAGE_BYTES_MAX = 80_000
MOUNT = "/live.mp3"
# Folder, artist, album, the cover's two colours, and the titles. All names are invented.
ALBUMS = [
    ("Jazz", "Mara Lindqvist Trio", "Low Tide", "0x0f4c75", "0x3fc1c9", ["Blue Ferry", "Salt and Cedar", "Pier Nine"]),
    ("Jazz", "Otis Okonkwo", "After Hours", "0x5b2a86", "0xf38181", ["Night Bus", "Second Wind", "Lamplight"]),
    ("Pop", "The Paper Kayaks", "Postcards", "0xf08a24", "0xb83b5e", ["Summer Rent", "Open Window"]),
    ("Soul", "Delia Marsh", "Home Again", "0x2d6a4f", "0xe9c46a", ["Carry Me Over", "Sunday Shoes"]),
]
SHOWS = {
    "Breakfast": ("Mon-Fri 07:00-10:00", "--dj", "anna"),
    "Harbour Talk": ("Tue,Thu 12:00-14:00", "--dj", "ben"),
    "Jazz Lunch": ("Mon,Wed,Fri 12:00-14:00", "--playlist", "Jazz"),
    "Weekend Mix": ("Sat,Sun 09:00-13:00", "--dj", "ben"),
    "Night Jazz": ("daily 22:00-23:30", "--playlist", "Jazz"),
}


def ffmpeg(*arguments: object) -> None:
    run("ffmpeg", "-nostdin", "-y", "-v", "error", *arguments)


def make_music(root: Path) -> None:
    hertz = 200
    for folder, artist, album, outer, inner, titles in ALBUMS:
        (root / folder).mkdir(parents=True, exist_ok=True)
        cover = f"color={outer}:300x300:d=1:r=1,drawbox=70:70:160:160:{inner}:fill,drawbox=130:130:40:40:white:fill"
        for title in titles:
            hertz += 7
            tags = {"title": title, "artist": artist, "album": album, "genre": folder}
            inputs = ["-f", "lavfi", "-i", f"sine={hertz}:r=8000:d={hertz - 30}", "-f", "lavfi", "-i", cover]
            options = [word for name, value in tags.items() for word in ("-metadata", f"{name}={value}")]
            picture = "-map 0 -map 1 -c:v png -disposition:v attached_pic".split()
            ffmpeg(*inputs, *picture, *options, root / folder / f"{title}.flac")


class Screenshots(BrowserTest):
    NODES = 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        radioctl, music = cls.cluster.radioctl, cls.cluster.folder / "Music"
        radioctl("cluster", "set", "station-name", "Harbour Radio")
        radioctl("cluster", "set", "timezone", "Europe/London")
        radioctl("cluster", "set", "domain", "radio.example.org")
        make_music(music)
        radioctl("library", "add", *sorted(music.iterdir()))
        radioctl("playlist", "create", "Daytime", "--shuffle", "--repeat-track", "10m", "--repeat-artist", "1m")
        radioctl("playlist", "create", "Jazz", "--folder", "Jazz")
        ffmpeg("-f", "lavfi", "-i", "sine=d=5", music / "back-soon.mp3")
        radioctl("put-file", music / "back-soon.mp3")
        fallback = "file:back-soon.mp3,silence"
        cls.cluster.create_mount(MOUNT, "--title", "Harbour Radio", "--playlist", "Daytime", "--fallback", fallback)
        cls.dj_password = cls.cluster.radioctl_json("dj", "add", MOUNT, "anna", "--library")["dj"]["password"]
        radioctl("dj", "add", MOUNT, "ben")
        for name, (times, *content) in SHOWS.items():
            radioctl("show", "create", MOUNT, name, "--slot", times, *content)

    def add_listener(self, node: int) -> bool:
        connection, status, _ = self.cluster.open_stream(node, node, f"GET {MOUNT} HTTP/1.0")
        self.addCleanup(connection.close)
        return status == 200

    def save(self, page: Page, name: str, ready: Locator, height: int = DESKTOP["height"]) -> None:
        """Waits for `ready`, and saves the window with 256 colours, which takes a third of the space."""
        page.set_viewport_size(DESKTOP | {"height": height})
        expect(ready).to_be_visible()
        eventually("the pictures are loaded", lambda: page.evaluate("[...document.images].every(it => it.complete)"))
        shot, image = self.cluster.folder / "shot.png", IMAGES / f"{name}.png"
        page.mouse.move(0, 0)
        page.screenshot(path=shot, animations="disabled")
        ffmpeg("-i", shot, "-vf", "split[a][b];[a]palettegen[colors];[b][colors]paletteuse=dither=none", image)
        self.assertLess(image.stat().st_size, IMAGE_BYTES_MAX, name)

    def test_djs_page(self) -> None:
        page = self.new_page()
        page.goto(self.cluster.url() + "/admin/")
        page.get_by_label("User name").fill("anna")
        page.get_by_label("Password", exact=True).fill(self.dj_password)
        page.get_by_role("button", name="Log in").click()
        page.get_by_role("button", name="Add from library").click()
        dialog = page.get_by_role("dialog")
        for title in ("Blue Ferry", "Night Bus", "Lamplight"):
            dialog.get_by_role("row", name=title).get_by_role("button", name="Add ").click()
        dialog.get_by_role("button", name="Done").click()
        page.evaluate("scrollTo(0, 0)")
        self.save(page, "dj", page.get_by_role("list", name="Coming up").get_by_text("Lamplight"))

    def test_owners_pages(self) -> None:
        for node in self.cluster.hosts * 8:
            eventually("the mount is on air", lambda node=node: self.add_listener(node))
        page = self.owner_page()

        def follow(name: str) -> None:
            page.get_by_role("link", name=name, exact=True).first.click()

        follow("Music")
        self.save(page, "music", page.get_by_role("link", name="Blue Ferry"), 900)
        follow("Schedule")
        self.save(page, "schedule", page.get_by_text("Jazz Lunch").first)
        follow("Mounts")
        page.get_by_role("main").get_by_role("link", name="Harbour Radio").click()
        follow("Fallback")
        self.save(page, "fallback", page.get_by_text("back-soon.mp3"), 440)
        follow("Encoder")
        self.save(page, "encoder", page.get_by_text("Icecast mountpoint"))
        follow("On air")
        self.save(page, "console", page.get_by_role("table", name="Queue"))
