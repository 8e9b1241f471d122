import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { defaultStreams, streamReport } from "./fault-step.ts";

describe("default streams", () => {
  const pod = (host: string, site: string) => ({ name: `pod-${host}`, host, site });
  const pods = [pod("n1", "north"), pod("n2", "north"), pod("s1", "south"), pod("h1", "home")];
  const text = (target?: string): string[] =>
    defaultStreams(pods, target).map(({ from, to }) => `${from} ${to}`);

  test("connect each pair of sites", () => {
    assert.deepEqual(text(), ["pod-n1 pod-s1", "pod-n1 pod-h1", "pod-s1 pod-h1"]);
  });

  test("end at the fault's target host and never start there", () => {
    assert.deepEqual(text("n2"), ["pod-s1 pod-n2", "pod-h1 pod-n2", "pod-s1 pod-h1"]);
    assert.deepEqual(text("h1"), ["pod-n1 pod-h1", "pod-s1 pod-h1", "pod-n1 pod-s1"]);
  });

  test("are limited to six", () => {
    const many = Array.from({ length: 8 }, (_, index) => pod(`x${index}`, `site${index}`));
    assert.equal(defaultStreams(many, undefined).length, 6);
    assert.ok(defaultStreams(many, "x7").every(({ to }) => to === "pod-x7"));
    assert.deepEqual(defaultStreams([], undefined), []);
  });
});

describe("a stream's report", () => {
  const ends = { from: "a", to: "b" };

  test("has the longest outage and the time of the last recovery", () => {
    const outages = [
      { lost: 30, duration: 300, until: 1400 },
      { lost: 2, duration: 30, until: 1530 },
    ];
    const result = { sent: 200, received: 168, lost: 32, longestGap: 300, outages };
    assert.deepEqual(streamReport(ends, result, 1000), {
      ...ends,
      sent: 200,
      lost: 32,
      longestOutage: 300,
      recovered: true,
      recoveredAfter: 530,
    });
  });

  test("does not count an outage that lasts until the end as recovered", () => {
    const outages = [{ lost: 90, duration: 900, until: undefined }];
    const result = { sent: 100, received: 10, lost: 90, longestGap: 10, outages };
    assert.deepEqual(streamReport(ends, result, 1000), {
      ...ends,
      sent: 100,
      lost: 90,
      longestOutage: 900,
      recovered: false,
    });
  });
});
