import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { createLogger } from "./logger.ts";
import { createWarnOnce } from "./warn-once.ts";

describe("warn-once logging", () => {
  let lines: string[] = [];
  const log = createLogger({
    now: () => 0,
    write: (line) => {
      const { ts, component, ...rest } = JSON.parse(line);
      lines.push(JSON.stringify(rest));
    },
  });
  const badKey = { key: "key/a1", message: "node has a bad key", context: { node: "a1" } };
  const noName = { key: "dns/b1", message: "name is not resolved" };

  beforeEach(() => {
    lines = [];
  });

  it("logs a problem only when it appears and when it is resolved", () => {
    const problems = createWarnOnce(log);
    for (let round = 0; round < 100; round++) problems.raise(badKey);
    problems.clear("key/a1");
    problems.clear("key/a1");
    problems.raise(badKey);
    assert.deepEqual(lines, [
      '{"level":"warn","msg":"node has a bad key","node":"a1"}',
      '{"level":"info","msg":"no longer: node has a bad key","node":"a1"}',
      '{"level":"warn","msg":"node has a bad key","node":"a1"}',
    ]);
  });

  it("derives new and resolved problems from a complete list", () => {
    const problems = createWarnOnce(log);
    problems.replace([badKey, noName, badKey]);
    problems.replace([noName, badKey]);
    assert.equal(lines.length, 2);
    problems.replace([noName]);
    assert.deepEqual(lines.slice(2), ['{"level":"info","msg":"no longer: node has a bad key","node":"a1"}']);
    assert.deepEqual(problems.current(), [noName]);
    problems.replace([]);
    assert.deepEqual(problems.current(), []);
  });

  it("logs a resolution with the latest context", () => {
    const problems = createWarnOnce(log);
    problems.raise(badKey);
    problems.raise({ ...badKey, context: { node: "a1", since: 5 } });
    problems.clear(badKey.key);
    assert.deepEqual(lines.slice(1), [
      '{"level":"info","msg":"no longer: node has a bad key","node":"a1","since":5}',
    ]);
  });

  it("tracks a limited number of problems and reports the overflow once", () => {
    const problems = createWarnOnce(log, 2);
    const many = ["a", "b", "c", "d"].map((key) => ({ key, message: key }));
    problems.replace(many);
    problems.replace(many);
    assert.deepEqual(lines, [
      '{"level":"warn","msg":"a"}',
      '{"level":"warn","msg":"b"}',
      '{"level":"warn","msg":"too many problems; further ones are not logged","limit":2}',
    ]);
    problems.replace(many.slice(1));
    assert.deepEqual(
      problems.current().map(({ key }) => key),
      ["b", "c"],
    );
  });
});
