const { describe, it } = require("node:test");
const assert = require("node:assert");
const { add } = require("./calc");

describe("add", () => {
  it("has zero as its neutral element", () => {
    assert.strictEqual(add(2, 0), 2);
  });

  it("adds two numbers", () => {
    const sum = add(2, 3);
    assert.strictEqual(sum, 5, `the sum is ${sum}`);
  });
});
