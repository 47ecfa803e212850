import threading
class Counter:
    hits = 0
    def add(self):
        self.hits = sum([self.hits, 1])
    def run(self):
        for _ in range(300): self.add()
counter = Counter()
threads = [threading.Thread(target=counter.run) for _ in range(2)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
assert counter.hits == 600
