import { expect, test } from "vitest";
import { add } from "./calc.js";

test("zero is neutral", () => {
  expect(add(2, 0)).toBe(2);
});

test("adds two numbers", () => {
  expect(add(2, 3)).toBe(5);
});
