"""The name server of a pod for surroundings.py, at an address of the bridge."""
import ipaddress
import socketserver
import struct
import threading
from pathlib import Path

from surroundings_world import os_process

ADDRESS, DOMAIN = "192.0.2.53", "shop.svc.test"
A, AAAA, SRV = 1, 28, 33
UDP_BYTES = 512


def record(value: str) -> tuple[int, bytes]:
    """`value` is an address, or "PORT HOST"."""
    port, _, host = value.partition(" ")
    if host:
        labels = b"".join(bytes([len(label)]) + label.encode() for label in f"{host}.{DOMAIN}.".split("."))
        return SRV, struct.pack(">3H", 0, 0, int(port)) + labels
    address = ipaddress.ip_address(value)
    return A if address.version == 4 else AAAA, address.packed


def answer(zone: dict[str, list[str]], question: bytes) -> bytes:
    labels, at = [], 12
    while question[at]:
        labels.append(question[at + 1:at + 1 + question[at]].decode())
        at += 1 + question[at]
    name, wanted = ".".join(labels), int.from_bytes(question[at + 1:at + 3], "big")
    values = zone.get(name.removesuffix(f".{DOMAIN}"), []) if name.endswith(DOMAIN) else []
    records = [struct.pack(">3HIH", 0xC00C, kind, 1, 0, len(data)) + data for kind, data in map(record, values) if kind == wanted]
    return question[:2] + struct.pack(">5H", 0x8580 if values else 0x8583, 1, len(records), 0, 0) + question[12:at + 5] + b"".join(records)


def serve(zone: dict[str, list[str]]) -> None:
    """The names of `zone` are below DOMAIN. Writes resolv.conf, whose search list has that."""
    class Datagram(socketserver.DatagramRequestHandler):
        def handle(self) -> None:
            whole = answer(zone, self.rfile.read())
            is_cut = len(whole) > UDP_BYTES
            self.wfile.write(whole[:2] + b"\x87" + whole[3:UDP_BYTES] if is_cut else whole)

    class Stream(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            while length := self.rfile.read(2):
                whole = answer(zone, self.rfile.read(int.from_bytes(length, "big")))
                self.wfile.write(len(whole).to_bytes(2, "big") + whole)

    os_process.run("ip", "address", "add", f"{ADDRESS}/24", "dev", "bridge0")
    Path("resolv.conf").write_text(f"nameserver {ADDRESS}\nsearch other.test {DOMAIN}\noptions ndots:5\n")
    socketserver.ThreadingTCPServer.daemon_threads = True
    for server in (socketserver.UDPServer((ADDRESS, 53), Datagram), socketserver.ThreadingTCPServer((ADDRESS, 53), Stream)):
        threading.Thread(target=server.serve_forever, daemon=True).start()
