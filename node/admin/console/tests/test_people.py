"""The console's pages for users, API tokens, the audit log, settings and webhooks."""

import json

import support
from cluster import CommandFailed
from playwright.sync_api import expect


def submit(page, button, fields=None, choices=None):
    """Fills in the open dialog and submits it."""
    dialog = page.get_by_role("dialog")
    for label, value in (choices or {}).items():
        dialog.get_by_label(label, exact=True).select_option(value)
    for label, value in (fields or {}).items():
        dialog.get_by_label(label, exact=True).fill(value)
    dialog.get_by_role("button", name=button).click()


def take_secret(page, label):
    """Reads a secret that a dialog shows once, and closes the dialog."""
    secret = page.get_by_role("group", name=label, exact=True).locator("code").inner_text()
    page.get_by_role("button", name="Done").click()
    return secret


class People(support.BrowserTest):
    def open(self, route):
        page = self.owner_page()
        expect(page.get_by_role("navigation", name="Main")).to_be_visible()
        page.goto(f"{self.cluster.url()}/admin/#/{route}")
        return page

    def test_user_logs_in_until_an_owner_deletes_them(self):
        owner = self.open("people")
        owner.get_by_role("button", name="Add user").click()
        submit(owner, "Add user", {"User name": "<b>vera"})
        password = take_secret(owner, "Password")
        expect(owner.get_by_role("row").filter(has_text="<b>vera")).to_contain_text("Viewer")
        self.assert_accessible(owner)

        viewer = self.new_page()
        viewer.goto(f"{self.cluster.url()}/admin/#/settings")
        viewer.get_by_label("User name").fill("<b>vera")
        viewer.get_by_label("Password", exact=True).fill(password)
        viewer.get_by_role("button", name="Log in").click()
        expect(viewer.get_by_text("Time zone", exact=True)).to_be_visible()
        expect(viewer.get_by_role("button", name="Edit")).to_have_count(0)

        owner.get_by_role("button", name="Delete <b>vera").click()
        submit(owner, "Delete user")
        expect(owner.get_by_text("No users yet")).to_be_visible()
        viewer.reload()
        expect(viewer.get_by_role("button", name="Log in")).to_be_visible()

    def test_deleting_an_owner_offers_to_revoke_their_tokens(self) -> None:
        password = self.cluster.radioctl_json("user", "add", "olga", "--role", "owner")["user"]["password"]
        login = json.dumps({"username": "olga", "password": password}).encode()
        ticket = json.loads(self.cluster.request("/api/v1/session", 1, "POST", support.JSON, login)[2])["ticket"]
        headers = {**support.JSON, "Authorization": f"Bearer {ticket}"}
        new = json.dumps({"name": "<b>cron", "role": "viewer"}).encode()
        token = json.loads(self.cluster.request("/api/v1/api-tokens", 1, "POST", headers, new)[2])["token"]

        owner = self.open("people")
        owner.get_by_role("button", name="Delete olga").click()
        expect(owner.get_by_role("dialog")).to_contain_text("<b>cron")
        expect(owner.get_by_label("Revoke the API tokens")).to_be_checked()
        self.assert_accessible(owner)
        submit(owner, "Delete user")
        expect(owner.get_by_text("Deleted olga.")).to_be_visible()
        self.assertEqual(self.cluster.request("/api/v1/status", headers={"Authorization": f"Bearer {token}"})[0], 401)

    def test_owner_deletes_an_unfinished_upload(self) -> None:
        path = "/api/v1/tracks?path=%3Cb%3Ehalf.mp3&key=half&bytes=9000"
        self.assertEqual(self.cluster.request(path, 1, "POST", self.cluster.log_in(), bytes(4500))[0], 200)
        owner = self.open("music/unfinished")
        expect(owner.get_by_role("row").filter(has_text="<b>half.mp3")).to_contain_text("receiving")
        self.assert_accessible(owner)
        owner.get_by_role("button", name="Delete <b>half.mp3").click()
        submit(owner, "Delete")
        expect(owner.get_by_text("No unfinished uploads")).to_be_visible()

    def logs_in(self, name: str, password: str) -> bool:
        login = json.dumps({"username": name, "password": password}).encode()
        return self.cluster.request("/api/v1/session", method="POST", headers=support.JSON, body=login)[0] == 200

    def test_invited_user_chooses_and_changes_their_password(self) -> None:
        name, first, second = "<b>ida&+", "tulip lantern gravel", "orbit pepper ladder"
        owner = self.open("people")
        owner.get_by_role("button", name="Invite a person").click()
        submit(owner, "Create link", {"User name": name})
        self.addCleanup(self.cluster.radioctl, "user", "delete", name, "--yes")
        link = take_secret(owner, "Invitation link")
        expect(owner.get_by_role("row").filter(has_text=name)).to_contain_text("Invited")

        def choose(password: str) -> None:
            page.get_by_label("New password").fill(password)
            page.get_by_label("Repeat the password").fill(password)
            page.get_by_role("button", name="Save and log in").click()

        # The link has the node's self-signed certificate.
        page = self.new_page(ignore_https_errors=True)
        page.goto(link)
        expect(page.get_by_label("User name")).to_have_value(name)
        self.assertNotIn("invitation", page.url)
        choose("a" * 12)
        expect(page.get_by_role("alert")).to_contain_text("too easy to guess")
        self.assert_accessible(page)
        choose(first)

        page.get_by_role("button", name="Change password").click()
        new = {"New password": second, "Repeat the password": second}
        submit(page, "Change password", {"Current password": "wrong", **new})
        expect(page.get_by_role("dialog")).to_contain_text("current password is wrong")
        submit(page, "Change password", {"Current password": first})
        expect(page.get_by_text("Changed your password")).to_be_visible()
        self.assertEqual([self.logs_in(name, first), self.logs_in(name, second)], [False, True])

        page.goto(link)
        expect(page.get_by_role("alert").first).to_contain_text("already used")
        expect(page.get_by_label("New password")).to_have_count(0)

    def test_radioctl_invites_sets_passwords_and_resets_a_dj(self) -> None:
        cluster, password = self.cluster, "tulip lantern gravel"
        link = cluster.radioctl("user", "invite", "olga", "--role", "viewer")
        self.addCleanup(cluster.radioctl, "user", "delete", "olga", "--yes")
        secret = link.split("#invitation=")[1].split("&")[0]
        cluster.radioctl("user", "set-password", "olga", "--password-from", "-", stdin=password)
        self.assertTrue(self.logs_in("olga", password))
        late = json.dumps({"invitation": secret, "password": "orbit pepper ladder"}).encode()
        self.assertEqual(cluster.request("/api/v1/session", method="POST", headers=support.JSON, body=late)[0], 401)
        with self.assertRaisesRegex(CommandFailed, "at least 12 characters"):
            cluster.radioctl("user", "set-password", "olga", "--password-from", "-", stdin="short")

        cluster.create_mount("/djs.mp3")
        old = cluster.radioctl_json("dj", "create", "/djs.mp3", "ben", "--priority", "7")["dj"]
        new = cluster.radioctl_json("dj", "reset-password", "/djs.mp3", "ben", "--yes")["dj"]
        self.assertEqual([self.logs_in("ben", old["password"]), self.logs_in("ben", new["password"])], [False, True])
        self.assertEqual(new["priority"], 7)

    def test_token_works_until_it_is_revoked_and_is_audited(self):
        page = self.open("people/tokens")
        page.get_by_role("button", name="Create token").click()
        choices = {"Role": "operator", "Manages": ""}
        submit(page, "Create token", {"Name": support.MARKUP, "Start of the path": "/dj/"}, choices)
        headers = {"Authorization": f"Bearer {take_secret(page, 'Token')}"}
        self.assertEqual(self.cluster.request("/api/v1/status", headers=headers)[0], 200)
        [token] = self.cluster.radioctl_json("api-token", "list")["tokens"]
        self.assertEqual((token["name"], token["role"], token["prefix"]), (support.MARKUP, "operator", "/dj/"))

        page.get_by_role("button", name="Revoke").click()
        submit(page, "Revoke token")
        expect(page.get_by_text("No API tokens yet")).to_be_visible()
        self.assertEqual(self.cluster.request("/api/v1/status", headers=headers)[0], 401)
        page.get_by_role("link", name="Audit log").click()
        expect(page.get_by_role("row").filter(has_text="API token revoked")).to_contain_text(support.MARKUP)

    def test_audit_log_names_changed_settings_by_their_labels(self):
        self.cluster.create_mount("/audited.mp3", "--max-listeners", "5")
        self.cluster.radioctl("edit-mount", "/audited.mp3", "--max-listeners", "7")
        entry = self.open("people/audit").get_by_role("row").filter(has_text="Mount changed /audited.mp3")
        entry.locator("summary").click()
        expect(entry.get_by_role("term")).to_have_text("Maximum listeners")
        expect(entry.get_by_role("definition")).to_have_text("5 changed to 7")

    def test_setting_is_not_overwritten_unnoticed_and_hooks_hide_secrets(self):
        page = self.open("settings")
        page.get_by_role("button", name="Edit Station name").click()
        expect(page.get_by_role("dialog")).to_be_visible()
        self.cluster.radioctl("cluster", "set", "station-name", "Radio Other")
        submit(page, "Save", {"Station name": support.MARKUP})
        expect(page.get_by_role("dialog")).to_contain_text("Radio Other")
        submit(page, "Save")
        expect(page.get_by_role("listitem").filter(has_text="Station name")).to_contain_text(support.MARKUP)
        self.assert_accessible(page)

        page.get_by_role("link", name="Webhooks").click()
        page.get_by_role("button", name="Add webhook").click()
        submit(page, "Add webhook", {"URL": "http://127.0.0.2:9/hook?key=secret"}, {"Event": "node-down"})
        expect(page.get_by_role("cell", name="http://127.0.0.2:9/hook", exact=True)).to_be_visible()
        page.get_by_role("button", name="Delete the webhook “A server becomes unreachable”").click()
        submit(page, "Delete webhook")
        expect(page.get_by_text("No webhooks yet")).to_be_visible()
