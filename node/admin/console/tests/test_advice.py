"""The nodes' messages name pages of the console, and not the commands that do the same."""

import json
import re
from pathlib import Path

import support
from playwright.sync_api import expect

ROOT = Path(__file__).resolve().parents[4]
# The messages of these crates and modules reach only a terminal or a log.
TERMINAL_ONLY = re.compile(r"^node/(src|testing|streaming/(send|demo|icy)|cluster/(core|etcd))/|tests?\b|client_folder")
EXAMPLES = {
    "no mount /a; list mounts with: radioctl list-mounts": "no mount /a; list mounts on the Mounts page",
    "remove the intro first: radioctl edit-mount '/a b' --clear intro": (
        "remove the intro first: use the Settings tab of /a b"
    ),
    "radioctl cluster set domain radio.example.org": "Set domain on the Domain page",
    "Use them:\nradioctl dns add a.test A 192.0.2.1\nradioctl cluster set nameservers a.test,b.test": (
        "Use them:\nradioctl dns add a.test A 192.0.2.1\nSet nameservers to a.test,b.test on the Settings page"
    ),
    "check radioctl status for unreachable nodes": "check the Overview page for unreachable nodes",
    'no track "radioctl status"; see radioctl library list': 'no track "radioctl status"; see the Music page',
    "run radioctl cluster secure": "run radioctl cluster secure",
}


def messages_with_commands() -> list[str]:
    """The string literals that name radioctl, with a sample for each placeholder."""
    messages = []
    for file in [*ROOT.glob("node/**/*.rs"), *ROOT.glob("raft-store/machine/src/**/*.rs")]:
        if not TERMINAL_ONLY.search(str(file.relative_to(ROOT))):
            code = re.sub(r"^\s*//.*|'\\?\"'", "", file.read_text().split("#[cfg(test)]\nmod tests {")[0], flags=re.M)
            literals = [text for text in re.findall(r'"((?:[^"\\]|\\.)*)"', code, re.S) if "radioctl " in text]
            texts = [re.sub(r"\\\n\s*", "", text).replace("\\n", "\n") for text in literals]
            messages += [re.sub(r"{[^}]*}", "x", text) for text in texts]
    return messages


class Advice(support.BrowserTest):
    def test_only_commands_without_a_page_remain(self) -> None:
        page = self.owner_page()
        expect(page.get_by_role("heading", name="Overview")).to_be_visible()

        def rewrite(texts: list[str]) -> list[str]:
            script = "all => import('/static/console/advice/rewrite.js').then(it => all.map(it.forConsole))"
            return list(page.evaluate(script, texts))

        self.assertEqual(rewrite(list(EXAMPLES)), list(EXAMPLES.values()))

        has_page = page.evaluate(
            "import('/static/console/advice/commands.js')"
            ".then(it => Object.fromEntries([...it.PLACES].map(([name, place]) => [name, place !== null])))"
        )
        reference = (ROOT / "docs/reference/radioctl.md").read_text()
        commands = re.findall(r"^##+ `?([a-z][a-z -]+)", reference, re.M)
        self.assertGreater(len(commands), 50)
        unplaced = [name for name in commands if name not in has_page and name.split()[0] not in has_page]
        self.assertEqual(unplaced, [], "add these commands to web/advice/commands.js")

        messages = messages_with_commands()
        self.assertGreater(len(messages), 50)
        for message in rewrite(messages):
            for command, rest in re.findall(r"(?<!`)radioctl ([a-z-]+)((?: [a-z-]+)*)", message):
                if has_page.get(" ".join([command, *rest.split()[:1]]), has_page.get(command)):
                    self.assertRegex(rest, "--raw|--resolver", message)

        # An error that passes through the console's client, and the same error for a script.
        request = "import('/static/console/lib/api.js').then(it => it.api.get('mounts/missing.mp3')).catch(String)"
        self.assertIn("list mounts on the Mounts page", page.evaluate(request))
        _, _, body = self.cluster.request("/api/v1/mounts/missing.mp3", headers=self.cluster.log_in())
        self.assertIn("radioctl list-mounts", json.loads(body)["detail"])
