import os
import unittest


class Coin(unittest.TestCase):
    def test_broken(self):
        raise KeyError("always")

    def test_flaky(self):
        self.assertLess(os.urandom(1)[0], 128, "tails")

    def test_sound(self):
        pass
