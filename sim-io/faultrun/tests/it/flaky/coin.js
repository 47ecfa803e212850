const { describe, test } = require("node:test");
const assert = require("node:assert");

describe("coin", () => {
  test("broken", () => assert.fail("always"));
  test("flaky", () => assert.ok(Math.random() < 0.5, "tails"));
  test("sound", () => {});
});
