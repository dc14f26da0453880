"""crowd.py MOUNT PASSWORD LISTENERS SOURCE-HOST HOST...: a source of numbered MP3 frames, and listeners who check each one.

Prints "listening" when all hear it. After SIGTERM it waits until all have heard a frame that was sent later, and ends with 0.
Nobody connects twice: a connection that ends, and a frame that is lost, doubled or changed, end it with 1.
"""

import asyncio
import base64
import signal
import sys
import time

# MPEG-1 layer III, 64 kbit/s, 48 kHz, stereo, with empty side information: silence, and the number as ancillary data.
HEAD = b"\xff\xfb\x54\x00" + bytes([0, 0, 0, 8, 0, 0x5F, 0, 0, 0, 2]) + bytes(22)
FRAME_BYTES = 192
FRAME_S = 0.024
WAIT_LIMIT_S = 120


def frame(number):
    return (HEAD + b"%012d" % number).ljust(FRAME_BYTES, b".")


async def request(host, line, headers=""):
    reader, writer = await asyncio.open_connection(host, 80)
    writer.write(f"{line} HTTP/1.0\r\nHost: {host}\r\n{headers}\r\n".encode())
    answer = await reader.readuntil(b"\r\n\r\n")
    if answer.split()[1] != b"200":
        raise ConnectionRefusedError(f"{host} answered {line} with {answer}")
    return reader, writer


async def first_request(*what):
    """A node may not have heard of the mount yet, or of its source."""
    for _ in range(WAIT_LIMIT_S):
        try:
            return await request(*what)
        except ConnectionRefusedError:
            await asyncio.sleep(1)
    return await request(*what)


async def until(condition):
    async with asyncio.timeout(WAIT_LIMIT_S):
        while not condition():
            await asyncio.sleep(0.1)


class Crowd:
    def __init__(self, mount):
        self.mount = mount
        self.sent = 0
        self.checked = 0
        self.heard = {}

    async def send(self, host, password):
        login = base64.b64encode(f"source:{password}".encode()).decode()
        headers = f"Authorization: Basic {login}\r\nContent-Type: audio/mpeg\r\n"
        _, writer = await first_request(host, f"SOURCE {self.mount}", headers)
        began = time.monotonic()
        while True:
            while self.sent * FRAME_S < time.monotonic() - began:
                writer.write(frame(self.sent))
                self.sent += 1
            await writer.drain()
            await asyncio.sleep(0.1)

    async def listen(self, who, host):
        reader, _writer = await first_request(host, f"GET /_stream{self.mount}")
        while True:
            try:
                got = await reader.readexactly(FRAME_BYTES)
            except (EOFError, OSError) as error:
                raise RuntimeError(f"listener {who} at {host} was dropped: {error}") from None
            number = got[len(HEAD) :][:12]
            due = self.heard[who] + 1 if who in self.heard else int(number)
            if got != frame(due):
                raise RuntimeError(f"listener {who} at {host} got frame {number} in place of {due}")
            self.heard[who] = due
            self.checked += 1


async def main(mount, password, count, source, *hosts):
    crowd, count, stop = Crowd(mount), int(count), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(crowd.send(source, password))]
        await until(lambda: crowd.sent > 10)
        tasks += [group.create_task(crowd.listen(who, hosts[who % len(hosts)])) for who in range(count)]
        await until(lambda: len(crowd.heard) == count)
        print("listening", flush=True)
        await stop.wait()
        last = crowd.sent
        await until(lambda: min(crowd.heard.values()) > last)
        for task in tasks:
            task.cancel()
    print(f"{count} listeners and their source kept their connections; {crowd.checked} frames, none lost or doubled")


asyncio.run(main(*sys.argv[1:]))
