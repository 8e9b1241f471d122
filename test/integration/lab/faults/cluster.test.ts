/** Faults of agents, hosts and API objects, with a fake kg that records what it observes. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, fingerprint, Lab, LabError, type Scenario } from "../../../../src/lab/index.ts";
import { labProgram } from "../../../e2e/mesh/lab/support.ts";
import { ADDRESS, duringFault, reaches } from "./plain-hosts.ts";

const SCENARIO: Scenario = {
  name: "small-cluster",
  places: [
    {
      name: "cloud",
      lan: "10.1.0.0/24",
      hosts: [
        { name: "c1", public: ADDRESS.c1, role: { kind: "node", podCIDR: "10.244.1.0/24" } },
        { name: "c2", public: ADDRESS.c2, role: { kind: "node", podCIDR: "10.244.2.0/24" } },
      ],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } },
    { name: "a", public: ADDRESS.a },
  ],
};

/** A fake kg. It creates a key, records its clocks and any SIGTERM, and keeps touching a heartbeat file. */
const FAKE_KG = `
const fs = require("node:fs");
const key = "/var/lib/kilo/key";
if (!fs.existsSync(key)) fs.writeFileSync(key, require("node:crypto").randomBytes(32).toString("base64"));
const begun = [Date.now(), performance.now()];
setTimeout(() => {
  const reading = { now: Date.now(), wall: Date.now() - begun[0], monotonic: performance.now() - begun[1] };
  fs.writeFileSync("/run/clock.new", JSON.stringify(reading));
  fs.renameSync("/run/clock.new", "/run/clock." + process.pid);
}, 300);
process.on("SIGTERM", () => {
  fs.appendFileSync("/run/sigterm", "x");
  process.exit(0);
});
setInterval(() => fs.writeFileSync("/run/beat", ""), 20);
`;

interface ClockReading {
  readonly now: number;
  /** Milliseconds that a 300 ms timer took on the wall clock. */
  readonly wall: number;
  readonly monotonic: number;
}

describe("cluster faults", () => {
  let lab: Lab;

  before(async () => {
    const kg = [process.execPath, "-e", FAKE_KG, "--"];
    lab = await Lab.start(SCENARIO, { program: await labProgram(), kg, api: "embedded" });
    await lab.startKg(["--flag"]);
  });

  after(() => lab?.stop());

  const file = (host: string, path: string): string | undefined => {
    try {
      return readFileSync(`/proc/${lab.host(host).target.pid}/root${path}`, "utf8");
    } catch {
      return undefined;
    }
  };

  /** Whether kg writes its heartbeat before the timeout. A new process needs a few hundred milliseconds. */
  const beats = async (host: string, timeout = 10_000): Promise<boolean> => {
    await lab.host(host).execute(["rm", "-f", "/run/beat"]);
    for (let waited = 0; waited < timeout; waited += 50) {
      await sleep(50);
      if (file(host, "/run/beat") !== undefined) return true;
    }
    return false;
  };

  /** Waits for the clock reading of the current kg process. */
  const readClock = async (host: string): Promise<ClockReading> => {
    for (let tries = 0; tries < 200; tries += 1) {
      const text = file(host, `/run/clock.${ownPid(lab.host(host).kg?.pid)}`);
      if (text !== undefined) return JSON.parse(text) as ClockReading;
      await sleep(20);
    }
    assert.fail("kg did not record its clock");
  };

  test("kill ends kg without SIGTERM, and it stays down until healed", async () => {
    await lab.host("c1").execute(["rm", "-f", "/run/sigterm"]);
    await duringFault(lab, { fault: "kill", host: "c1" }, async () => {
      assert.equal(lab.host("c1").kg?.running, false);
      assert.equal(file("c1", "/run/sigterm"), undefined);
      assert.equal(await beats("c2"), true);
    });
    assert.equal(await beats("c1"), true);
  });

  test("stop sends SIGTERM, and healing restarts kg with the same flags", async () => {
    await duringFault(lab, { fault: "stop", host: "c1" }, async () => {
      assert.equal(lab.host("c1").kg?.running, false);
      assert.equal(file("c1", "/run/sigterm"), "x");
    });
    assert.equal(await beats("c1"), true);
    assert.equal(lab.host("c1").kgFlags.at(-1), "--flag");
  });

  test("pause suspends kg, and healing resumes the same process", async () => {
    const pid = lab.host("c1").kg?.pid;
    await duringFault(lab, { fault: "pause", host: "c1" }, async () => {
      assert.equal(await beats("c1", 400), false);
      assert.equal(await beats("c2"), true);
    });
    assert.equal(await beats("c1"), true);
    assert.equal(lab.host("c1").kg?.pid, pid);
  });

  test("other processes are paused and killed by name on one host, without resuming a paused kg", async () => {
    for (const host of ["c1", "c2"]) await lab.host(host).startDaemon("sleep", ["sleep", "1000"]);
    const healKg = await applyFault(lab, { fault: "pause", host: "c1" });
    const [pid] = lab.host("c1").processes("sleep");
    const heal = await applyFault(lab, { fault: "pause", host: "c1", process: "sleep" });
    assert.equal(stateOf(pid), "T");
    await heal();
    assert.notEqual(stateOf(pid), "T");
    await applyFault(lab, { fault: "kill", host: "c1", process: "sleep" });
    assert.deepEqual(lab.host("c1").processes("sleep"), []);
    assert.equal(lab.host("c2").processes("sleep").length, 1);
    assert.equal(await beats("c1", 400), false);
    await healKg();
    assert.equal(await beats("c1"), true);
    await assert.rejects(applyFault(lab, { fault: "kill", host: "c1", process: "sleep" }), /no such process/);
    assert.equal(lab.host("c2").signalProcesses("sleep", "SIGKILL"), 1);
  });

  test("reboot loses processes and network state, but keeps the disk", async () => {
    const key = file("c1", "/var/lib/kilo/key");
    const others = await fingerprint(lab.host("c2"));
    await lab.host("c1").run(["ip", "route", "add", "10.9.0.0/24", "via", "10.1.0.12"]);
    const heal = await applyFault(lab, { fault: "reboot", host: "c1" });
    await heal();
    assert.doesNotMatch(await lab.host("c1").run(["ip", "route"]), /10\.9\.0\.0/);
    assert.equal(file("c1", "/var/lib/kilo/key"), key);
    assert.equal(await beats("c1"), true);
    assert.equal(await fingerprint(lab.host("c2")), others);
    assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
  });

  for (const seconds of [3600, -86_400]) {
    test(`clock shifts the wall clock of kg by ${seconds} s, but not its monotonic clock or the host's clock`, async () => {
      await duringFault(lab, { fault: "clock", host: "c1", seconds }, async () => {
        const { now, wall, monotonic } = await readClock("c1");
        const off = (now - Date.now()) / 1000 - seconds;
        assert.ok(Math.abs(off) < 10, `${off} s off`);
        assert.ok(wall >= 299 && wall < 3000 && monotonic >= 299 && monotonic < 3000, `${wall} ${monotonic}`);
        const host = Number(await lab.host("c1").run(["date", "+%s"]));
        assert.ok(Math.abs(host - Date.now() / 1000) < 10);
      });
      const { now } = await readClock("c1");
      assert.ok(Math.abs(now - Date.now()) < 10_000);
    });
  }

  test("key gives a node a new key, and healing restores the old one", async () => {
    const key = file("c1", "/var/lib/kilo/key");
    const other = file("c2", "/var/lib/kilo/key");
    const pid = lab.host("c1").kg?.pid;
    await duringFault(lab, { fault: "key", host: "c1" }, async () => {
      assert.equal(await beats("c1"), true);
      assert.notEqual(file("c1", "/var/lib/kilo/key"), key);
      assert.notEqual(lab.host("c1").kg?.pid, pid);
    });
    assert.equal(file("c1", "/var/lib/kilo/key"), key);
    assert.equal(file("c2", "/var/lib/kilo/key"), other);
    assert.equal(await beats("c1"), true);
    await assert.rejects(applyFault(lab, { fault: "key", host: "a" }), /it has none/);
  });

  test("address changes a host and its Node object, survives a reboot, and is reverted by healing", async () => {
    const external = async (): Promise<unknown> => {
      const { status } = (await lab.controlPlane.api.expect("GET", "/api/v1/nodes/c1")) as {
        status: { addresses: { type: string; address: string }[] };
      };
      return status.addresses.find(({ type }) => type === "ExternalIP")?.address;
    };
    await duringFault(lab, { fault: "address", host: "c1", address: "203.0.113.99" }, async () => {
      assert.equal(await reaches(lab, "a", ADDRESS.c1), false);
      assert.equal(await reaches(lab, "a", "203.0.113.99"), true);
      assert.equal(await reaches(lab, "c1", ADDRESS.a), true);
      assert.equal(await external(), "203.0.113.99");
      await lab.host("c1").reboot();
      assert.equal(await reaches(lab, "a", "203.0.113.99"), true);
    });
    assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
    assert.equal(await external(), ADDRESS.c1);
    await assert.rejects(applyFault(lab, { fault: "address", host: "c1", address: ADDRESS.a }), /is in use/);
  });

  describe("api-away", () => {
    /** Sends a request from a node. Returns the HTTP status or the error code. */
    const request = async (timeout = 700): Promise<string> => {
      const script = `fetch("https://203.0.113.2:6443/readyz", { signal: AbortSignal.timeout(${timeout}) })
        .then((reply) => console.log(reply.status), (error) => console.log(error.cause?.code ?? error.name))
        .then(() => process.exit())`;
      const environment = { NODE_TLS_REJECT_UNAUTHORIZED: "0" };
      return (await lab.host("c1").run([process.execPath, "-e", script], { environment })).trim();
    };
    const expectResponse = async (): Promise<string> => {
      const output = await request(5000);
      assert.match(output, /^\d+$/);
      return output;
    };

    test("refused: resets existing connections and refuses new ones, while the lab can still change objects", async () => {
      const before = await expectResponse();
      const idle = await lab
        .host("c1")
        .startDaemon("idle", [
          process.execPath,
          "-e",
          'require("node:net").connect(6443, "203.0.113.2").on("connect", () => console.log("connected")).on("error", (e) => { console.log(e.code); process.exit(3); })',
        ]);
      for (const deadline = Date.now() + 15_000; !/connected/.test(idle.tail()); await sleep(50))
        assert.ok(Date.now() < deadline, "the client did not connect");
      await duringFault(lab, { fault: "api-away" }, async () => {
        assert.equal(await idle.ended, 3);
        assert.match(idle.tail(), /ECONNRESET/);
        assert.equal(await request(5000), "ECONNREFUSED");
        assert.equal(await reaches(lab, "c1", "203.0.113.2"), true);
        await lab.controlPlane.patchNode("c1", { metadata: { labels: { changed: "meanwhile" } } });
      });
      assert.equal(await expectResponse(), before);
    });

    test("dropped: requests time out", async () => {
      await duringFault(lab, { fault: "api-away", how: "dropped" }, async () => {
        assert.equal(await request(), "TimeoutError");
      });
      await expectResponse();
    });

    test("frozen: connections are accepted, but requests time out", async () => {
      await duringFault(lab, { fault: "api-away", how: "frozen" }, async () => {
        assert.equal(await request(), "TimeoutError");
      });
      await expectResponse();
    });
  });

  test("the embedded API server rejects api-compact and being killed", async () => {
    await assert.rejects(applyFault(lab, { fault: "api-away", how: "killed" }), LabError);
    await assert.rejects(applyFault(lab, { fault: "api-compact" }), LabError);
  });

  describe("Node objects", () => {
    interface Node {
      readonly metadata: { readonly uid: string; readonly annotations?: Readonly<Record<string, string>> };
      readonly spec: { readonly podCIDR: string };
    }
    const node = async (name: string): Promise<Node | undefined> => {
      const { status, body } = await lab.controlPlane.api.send("GET", `/api/v1/nodes/${name}`);
      return status === 200 ? (body as Node) : undefined;
    };

    test("annotate-node sets and removes annotations, and healing restores them", async () => {
      await lab.controlPlane.patchNode("c1", { metadata: { annotations: { kept: "1", old: "2" } } });
      const spec = { fault: "annotate-node", host: "c1", annotations: { old: null, other: "3" } } as const;
      await duringFault(lab, spec, async () => {
        assert.deepEqual((await node("c1"))?.metadata.annotations, { kept: "1", other: "3" });
      });
      assert.deepEqual((await node("c1"))?.metadata.annotations, { kept: "1", old: "2" });
    });

    test("delete-node deletes the Node, and healing registers it again without its annotations", async () => {
      const before = await node("c1");
      await duringFault(lab, { fault: "delete-node", host: "c1" }, async () => {
        assert.equal(await node("c1"), undefined);
        assert.notEqual(await node("c2"), undefined);
        assert.equal(await beats("c1"), true);
      });
      const after = await node("c1");
      assert.equal(after?.spec.podCIDR, "10.244.1.0/24");
      assert.notEqual(after?.metadata.uid, before?.metadata.uid);
      assert.equal(after?.metadata.annotations?.old, undefined);
    });

    test("replace-node registers the Node with a new pod CIDR, and healing restores the old one", async () => {
      const before = await node("c1");
      await duringFault(lab, { fault: "replace-node", host: "c1", podCIDR: "10.244.77.0/24" }, async () => {
        const during = await node("c1");
        assert.equal(during?.spec.podCIDR, "10.244.77.0/24");
        assert.notEqual(during?.metadata.uid, before?.metadata.uid);
      });
      assert.equal((await node("c1"))?.spec.podCIDR, "10.244.1.0/24");
      await assert.rejects(applyFault(lab, { fault: "replace-node", host: "a" }), /it is not a node/);
    });
  });
});

/** The state as ps shows it: S is sleeping, T is stopped. */
function stateOf(pid: number | undefined): string | undefined {
  return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)?.[0];
}

/** The PID of a process in its own PID namespace. */
function ownPid(pid: number | undefined): string | undefined {
  return /^NSpid:.*\t(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
}
