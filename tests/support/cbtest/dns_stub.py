"""A DNS server for tests. It serves A records from a dictionary and can stop responding."""

import socket
import struct
import threading

FOUND, NXDOMAIN, TYPE_A, NAME_OF_QUESTION = 0x8580, 0x8583, b"\0\1", 0xC00C


class DnsStub:
    """Listens on `address`. Change `records` (name to IPv4 address) and `silent` at any time."""

    def __init__(self, address, port=53):
        self.records, self.silent = {}, False
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, port))
        threading.Thread(target=self.serve, daemon=True).start()

    def reply(self, query):
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        address, answer = self.records.get(".".join(labels)), b""
        if address and query[at + 1:at + 3] == TYPE_A:
            answer = struct.pack(">3HIH", NAME_OF_QUESTION, 1, 1, 0, 4) + socket.inet_aton(address)
        header = struct.pack(">5H", FOUND if address else NXDOMAIN, 1, bool(answer), 0, 0)
        return query[:2] + header + query[12:at + 5] + answer

    def serve(self):
        while True:
            query, client = self.socket.recvfrom(512)
            if not self.silent:
                self.socket.sendto(self.reply(query), client)
