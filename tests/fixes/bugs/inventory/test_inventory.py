import threading
import unittest

from inventory import Inventory, parse


class InventoryTest(unittest.TestCase):
    def test_a_line_is_parsed(self):
        self.assertEqual(parse(" Bolts: 12"), ("bolts", 12))

    def test_stock_is_never_negative(self):
        with self.assertRaises(ValueError):
            Inventory().adjust("bolts", -1)

    def test_deliveries_add_up(self):
        inventory = Inventory()
        notes = ["Bolts: 10\nNuts: 5\nPins: 9", "Nuts: 7\nBolts: 20\nPins: 1"]
        start = threading.Barrier(len(notes))

        def deliver(note):
            start.wait()
            inventory.receive(note)

        threads = [threading.Thread(target=deliver, args=[note]) for note in notes]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(inventory.report(), "30 bolts, 12 nuts, 10 pins")
