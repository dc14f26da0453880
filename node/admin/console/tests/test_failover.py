"""The console carries on when the node in use hangs or dies."""

import support
from playwright.sync_api import expect


class FailoverTest(support.BrowserTest):
    NODES = 3

    def test_console_survives_a_hung_node_and_a_killed_node(self):
        cluster = self.cluster
        cluster.create_mount("/live.mp3")
        page = self.owner_page(node=3)
        page.goto(f"{cluster.url(3)}/admin/#/mounts/live.mp3/settings")
        page.get_by_label("Genre").fill("Jazz")

        # The unsaved form keeps the page where it is, and only its requests go to another node.
        cluster.freeze(3)
        expect(page.get_by_text("The console now uses")).to_be_visible()
        expect(page.get_by_label("Genre")).to_be_focused()
        support.eventually("the majority accepts changes", lambda: cluster.radioctl("cluster", "set", "hold", "1m"))
        page.get_by_role("button", name="Save settings").click()
        page.wait_for_url(lambda url: not url.startswith(cluster.url(3)) and "ticket" not in url)
        expect(page.get_by_label("Genre")).to_have_value("Jazz")

        in_use, last = (1, 2) if page.url.startswith(cluster.url(1)) else (2, 1)
        cluster.kill(in_use)
        page.get_by_role("link", name="On air").click()
        expect(page).to_have_url(f"{cluster.url(last)}/admin/#/on-air")
        expect(page.get_by_text("Changes must wait: too few servers are running.")).to_be_visible()
        expect(page.get_by_role("link", name="/live.mp3")).to_be_visible()
        servers = page.get_by_role("region", name="Servers")
        expect(servers).to_contain_text("2 of 3 servers cannot be reached.")
        expect(servers.get_by_role("row").filter(has_text="Unreachable")).to_have_count(2)
        self.assertNotRegex(servers.inner_text(), "node|cluster|voter|majority")
        self.check_layout(page, "servers-lost")


class LaterServersTest(support.BrowserTest):
    @classmethod
    def start_cluster(cls):
        cluster = cls.enterClassContext(support.temporary(support.ConsoleCluster, 2))
        cluster.start(1, "init")
        support.eventually("the first login link can be made", cluster.login_link)
        return cluster

    def test_console_moves_to_a_later_server_and_shows_the_way_out(self):
        cluster = self.cluster
        cluster.create_mount("/live.mp3")
        page = self.owner_page()
        page.goto(f"{cluster.url(1)}/admin/#/servers")
        token = cluster.folder / "token"
        token.write_text(cluster.radioctl("token", "create"))
        with page.expect_response(lambda it: it.url.endswith("/session") and cluster.address(2) in it.text()):
            cluster.start(2, "join", cluster.address(1), "--token-file", token)
        support.eventually("both nodes vote", lambda: cluster.status(2)["cluster"]["voters"] == 2)

        cluster.kill(1)
        expect(page.get_by_role("row").filter(has_text="host1")).to_contain_text("Unreachable")
        expect(page.get_by_text("Changes must wait: too few servers are running.")).to_be_visible()
        page.get_by_role("button", name="Remove: host1").click()
        dialog = page.get_by_role("dialog")
        expect(dialog).to_contain_text("root shell on host2")
        expect(dialog).to_contain_text("radioctl raft recover")
        self.check_layout(page, "servers-recovery")
