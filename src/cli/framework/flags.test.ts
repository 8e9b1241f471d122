import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { reportError, UsageError } from "./errors.ts";
import {
  booleanFlag,
  choiceFlag,
  durationFlag,
  integerFlag,
  parseDuration,
  prefixesFlag,
  repeatedFlag,
  stringFlag,
} from "./flag-types.ts";
import { parseFlags } from "./flags.ts";

const TABLE = {
  cni: booleanFlag({ name: "cni", default: true, help: "" }),
  port: integerFlag({ name: "port", value: "PORT", default: 51820, min: 1, max: 65535, help: "" }),
  services: prefixesFlag({ name: "service-cidr", help: "" }),
  period: durationFlag({ name: "resync-period", default: "30s", help: "" }),
  files: repeatedFlag({ name: "filename", short: "f", value: "FILE", help: "" }),
  mode: choiceFlag({
    name: "mesh-granularity",
    choices: ["location", "full"],
    default: "location",
    help: "",
  }),
  hostname: stringFlag({ name: "hostname", value: "NAME", default: "", help: "" }),
};

describe("flags", () => {
  it("have defaults", () => {
    const { values, given } = parseFlags(TABLE, []);
    assert.deepEqual(
      { ...values },
      { cni: true, port: 51820, services: [], period: 30_000, files: [], mode: "location", hostname: "" },
    );
    assert.equal(given.size, 0);
  });

  it("booleans are --x or --x=false, and do not consume the next argument", () => {
    assert.equal(parseFlags(TABLE, ["--cni=false"]).values.cni, false);
    assert.equal(parseFlags(TABLE, ["--cni=F"]).values.cni, false);
    rejects(["--cni", "false"], /unexpected argument "false"/);
    rejects(["--cni=no"], /cannot use --cni: expected true or false \(no\)/);
  });

  it("values follow a space or an equals sign", () => {
    assert.equal(parseFlags(TABLE, ["--port", "1"]).values.port, 1);
    assert.equal(parseFlags(TABLE, ["--port=65535"]).values.port, 65535);
    for (const bad of ["0", "65536", "-1", "1e3", "0x10", "", "51820 "]) {
      rejects([`--port=${bad}`], /--port: expected an integer from 1 to 65535/);
    }
    rejects(["--port"], /cannot use --port: a value is required \(PORT\)/);
  });

  it("a repeated single-value flag is rejected", () => {
    rejects(["--port=1", "--port=2"], /cannot use --port: it is given more than once/);
    rejects(["--cni=false", "--cni"], /cannot use --cni: it is given more than once/);
    rejects(["--hostname=a", "--hostname=a"], /cannot use --hostname: it is given more than once/);
  });

  it("lists take commas, repetition, or both", () => {
    const args = ["--service-cidr=10.96.0.0/12,fd00::/64", "--service-cidr", "10.0.0.7/8"];
    const { services } = parseFlags(TABLE, args).values;
    assert.deepEqual(
      services.map(({ text }) => text),
      ["10.96.0.0/12", "fd00::/64", "10.0.0.0/8"],
    );
    rejects(
      ["--service-cidr=10.96.0.0"],
      /--service-cidr: expected a CIDR such as 10.0.0.0\/16 \(10.96.0.0\)/,
    );
    assert.deepEqual(parseFlags(TABLE, ["-f", "a,b", "-fc", "-f=d", "--filename=-"]).values.files, [
      "a,b",
      "c",
      "d",
      "-",
    ]);
  });

  it("a period of zero or less is rejected", () => {
    assert.equal(parseFlags(TABLE, ["--resync-period=1m30s"]).values.period, 90_000);
    for (const bad of ["0", "0s", "-1s"]) rejects([`--resync-period=${bad}`], /must be greater than zero/);
    for (const bad of ["30", "", "s", "1 s"])
      rejects([`--resync-period=${bad}`], /expected a duration such as 30s or 1m30s/);
  });

  it("a choice must be one of the listed values", () => {
    assert.equal(parseFlags(TABLE, ["--mesh-granularity=full"]).values.mode, "full");
    rejects(["--mesh-granularity=auto"], /--mesh-granularity: expected one of location, full \(auto\)/);
  });

  it("an unknown flag is rejected, with a suggestion if one is close", () => {
    rejects(["--hostnam=x"], /unknown flag --hostnam \(did you mean --hostname\?\)/);
    for (const flag of ["--no-cni", "-port=1", "--f=1"]) rejects([flag], /unknown flag/);
    rejects(["--zzzzzzzzz"], /unknown flag --zzzzzzzzz$/);
  });

  it("arguments after -- are not flags", () => {
    rejects(["--", "--cni=false"], /unexpected argument "--cni=false"/);
  });
});

describe("durations", () => {
  it("are parsed as in Go", () => {
    const table: [string, number | undefined][] = [
      ["30s", 30_000],
      ["1m30s", 90_000],
      ["1h1m1s1ms", 3_661_001],
      ["1.5h", 5_400_000],
      [".5s", 500],
      ["250us", 0.25],
      ["250µs", 0.25],
      ["+1s", 1000],
      ["-1m", -60_000],
      ["0", 0],
      ["", undefined],
      ["-", undefined],
      ["1", undefined],
      ["1d", undefined],
      ["1s ", undefined],
      ["1.2.3s", undefined],
      ["1s1", undefined],
    ];
    for (const [text, expected] of table) assert.equal(parseDuration(text), expected, text);
  });
});

function rejects(args: string[], message: RegExp): void {
  assert.throws(
    () => parseFlags(TABLE, args),
    (error) =>
      error instanceof UsageError && message.test(error.message) && reportError("kg", error, () => {}) === 2,
    args.join(" "),
  );
}
