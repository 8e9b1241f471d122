import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StatusError, UnreachableError } from "./errors.ts";
import { ApiRetryPolicy, retryDelay } from "./retry.ts";

describe("retry delay", () => {
  it("is jittered between zero and a ceiling that doubles from 0.8 s to 30 s", () => {
    const overload = new StatusError(500, "InternalError", "x");
    assert.equal(
      retryDelay(1, overload, () => 0),
      0,
    );
    const ceilings = [1, 2, 3, 4, 5, 6, 7, 100].map((failures) => retryDelay(failures, overload, () => 1));
    assert.deepEqual(ceilings, [800, 1_600, 3_200, 6_400, 12_800, 25_600, 30_000, 30_000]);
  });

  it("is at most 3 s while the server is unreachable", () => {
    const unreachable = new UnreachableError("ECONNREFUSED", "x");
    assert.equal(
      retryDelay(50, unreachable, () => 1),
      3_000,
    );
  });

  it("is at most 10 s while a CRD is missing", () => {
    const missing = new StatusError(404, "NotFound", "x");
    assert.equal(
      retryDelay(50, missing, () => 1),
      10_000,
    );
  });

  it("is at least the server's Retry-After, capped at 30 s", () => {
    const throttled = (retryAfterMs: number) =>
      new StatusError(429, "TooManyRequests", "x", { retryAfterMs });
    assert.equal(
      retryDelay(1, throttled(4_000), () => 0.5),
      4_400,
    );
    assert.equal(
      retryDelay(1, throttled(86_400_000), () => 0),
      30_000,
    );
  });
});

const UNREACHABLE = new UnreachableError("ECONNREFUSED", "x");
const FORBIDDEN = new StatusError(403, "Forbidden", "x");
const OVERLOADED = new StatusError(429, "TooManyRequests", "x");

describe("API retry policy", () => {
  it("retries a 403 within 3 s for a minute after an outage, while the server loads its roles", () => {
    const retries = new ApiRetryPolicy(() => 1);
    for (let second = 0; second < 60; second += 1) retries.failed(UNREACHABLE, second * 1_000);
    const waits = [60, 61, 63, 66, 69].map((second) => retries.failed(FORBIDDEN, second * 1_000));
    assert.deepEqual(waits, [800, 1_600, 3_000, 3_000, 3_000]);
    assert.equal(retries.failed(FORBIDDEN, 119_000), 25_600);
  });

  it("backs off from an overloaded server even just after an outage", () => {
    const retries = new ApiRetryPolicy(() => 1);
    for (let second = 0; second < 60; second += 1) retries.failed(UNREACHABLE, second * 1_000);
    const waits = [60, 61, 62, 64, 68].map((second) => retries.failed(OVERLOADED, second * 1_000));
    assert.deepEqual(waits, [800, 1_600, 3_200, 6_400, 12_800]);
  });

  it("backs off from a 403 that follows no outage, until a request succeeds", () => {
    const retries = new ApiRetryPolicy(() => 1);
    const waits = [1, 2, 3, 4].map((second) => retries.failed(FORBIDDEN, second * 1_000));
    assert.deepEqual(waits, [800, 1_600, 3_200, 6_400]);
    retries.succeeded();
    assert.equal(retries.failed(FORBIDDEN, 5_000), 800);
  });

  it("retries an optional permission rarely once it has been denied for a minute", () => {
    const retries = new ApiRetryPolicy(() => 1, true);
    const waits = [1, 2, 3, 4, 5, 60, 61, 62].map((second) => retries.failed(FORBIDDEN, second * 1_000));
    assert.deepEqual(waits, [800, 1_600, 3_200, 6_400, 12_800, 25_600, 600_000, 600_000]);
    assert.equal(retries.failed(UNREACHABLE, 63_000), 3_000);
    assert.equal(retries.failed(FORBIDDEN, 64_000), 800);
  });
});
