/** lab: the demo, scenario files, and the hidden verbs of the processes that run inside a lab. */

const HELP = `Usage:
  lab demo [FLAGS]        a real mesh on this machine (root); lab demo --help tells more
  lab run FILE [FLAGS]    one of your own, with faults, from a scenario file (root); lab run --help tells more
  lab check FILE          says what is wrong in a scenario file
  lab faults              tells which faults there are
  lab schema              prints the JSON schema of scenario files
`;

// Each verb loads only what it needs: a lab starts many probers, and each should start at once.
async function main(verb: string | undefined, rest: readonly string[]): Promise<number> {
  switch (verb) {
    case "demo": {
      const { demo } = await import("../src/lab/demo/verb.ts");
      return demo(rest);
    }
    case "run": {
      const { runVerb } = await import("../src/lab/run/index.ts");
      return runVerb(rest);
    }
    case "check": {
      const { checkVerb } = await import("../src/lab/run/index.ts");
      return checkVerb(rest);
    }
    case "faults": {
      const { faultsVerb } = await import("../src/lab/run/index.ts");
      return faultsVerb(rest);
    }
    case "schema": {
      const { schemaVerb } = await import("../src/lab/run/index.ts");
      return schemaVerb(rest);
    }
    case "prober": {
      const { runProber } = await import("../src/lab/probes/prober/index.ts");
      await runProber();
      return 0;
    }
    case "apiserver": {
      const { serveApi } = await import("../src/lab/control-plane/fake/serve-api.ts");
      await serveApi(rest[0] ?? "");
      return 0;
    }
    case "relay": {
      const { serveRelays } = await import("../src/lab/network/relay/index.ts");
      await serveRelays(rest);
      return 0;
    }
    case "dns": {
      const { serveDns } = await import("../src/lab/network/dns/index.ts");
      await serveDns(rest);
      return 0;
    }
    case "delay": {
      const { serveDelay } = await import("../src/lab/network/delay/index.ts");
      await serveDelay(rest);
      return 0;
    }
    case "help":
    case "--help":
    case "-h": {
      process.stdout.write(HELP);
      return 0;
    }
    default: {
      const what = verb === undefined ? "no verb is given" : `there is no verb ${verb}`;
      console.error(`lab: cannot start: ${what}\n${HELP}`);
      return 2;
    }
  }
}

// `lab faults | head` closes the pipe early: the reader has what it wanted. A run goes on to its verdict.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (error.code !== "EPIPE") throw error;
});
process.stderr.on("error", () => {});

main(process.argv[2], process.argv.slice(3)).then(
  (status) => {
    process.exitCode = status;
  },
  (error: unknown) => {
    console.error(`lab: ${error instanceof Error ? error.message : error}`);
    process.exitCode = 1;
  },
);
