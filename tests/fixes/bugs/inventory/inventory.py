"""The stock of a warehouse, which several threads update from delivery notes."""

import threading


def parse(line):
    article, _, amount = line.partition(":")
    return article.strip().lower(), int(amount)


def checked(amount):
    if amount < 0:
        raise ValueError("the stock would be negative")
    return amount


class Inventory:
    def __init__(self):
        self.stock = {}
        self.history = []
        self.lock = threading.Lock()

    def record(self, article, change):
        with self.lock:
            self.history.append(f"{article} {change:+}")

    def adjust(self, article, change):
        # Bug: two threads read the same amount, and one of their changes is lost.
        amount = self.stock.get(article, 0)
        self.stock[article] = checked(amount + change)
        self.record(article, change)

    def receive(self, note):
        for line in note.splitlines():
            self.adjust(*parse(line))

    def report(self):
        with self.lock:
            return ", ".join(f"{amount} {article}" for article, amount in sorted(self.stock.items()))
