/** Reads from /proc how this host's TCP connections fare. See proc_net(5). */
import { open, readdir, readFile } from "node:fs/promises";
import { endianness } from "node:os";
import { type Address, addressFromBytes } from "../../ip/index.ts";

export interface TcpConnection {
  readonly remote: Address;
  readonly remotePort: number;
  /** `connecting` has sent a SYN, and `accepting` has replied to one. */
  readonly state: "established" | "connecting" | "accepting";
  /** How often in a row the last segment has gone unacknowledged. */
  readonly timeouts: number;
}

export interface ConnectionReader {
  /** The connections of the host's own network namespace. A busy host has many, so only the wanted are kept. */
  read(isWanted: (connection: TcpConnection) => boolean): Promise<TcpConnection[]>;
  /** Whether strict reverse path filtering has dropped a packet or an ARP request since the previous call. */
  hasFilteredPackets(): Promise<boolean>;
}

const STATES: Readonly<Record<string, TcpConnection["state"]>> = {
  "01": "established",
  "02": "connecting",
  "03": "accepting",
};

const IPV4_MAPPED_PREFIX = Buffer.from("00000000000000000000ffff", "hex");

/** A file that is missing, such as `tcp6` on a host without IPv6, counts as empty. */
export function createConnectionReader(proc = "/proc"): ConnectionReader {
  let martians: number | undefined;
  return {
    async read(isWanted) {
      const connections: TcpConnection[] = [];
      for (const name of ["tcp", "tcp6"]) {
        const file = await open(`${proc}/net/${name}`).catch(() => undefined);
        for await (const line of file?.readLines() ?? []) {
          const connection = parseConnection(line);
          if (connection !== undefined && isWanted(connection)) connections.push(connection);
        }
      }
      return connections;
    },
    async hasFilteredPackets() {
      const previous = martians;
      martians = countMartians(await readText(`${proc}/net/stat/rt_cache`));
      // The counter covers all network namespaces, and other invalid sources too.
      return previous !== undefined && martians !== previous && (await filtersStrictly(proc));
    },
  };
}

function parseConnection(line: string): TcpConnection | undefined {
  const [, , peer = "", code = "", , , timeouts = ""] = line.trim().split(/\s+/, 7);
  const [, hex, port = ""] = /^([0-9A-F]{8}|[0-9A-F]{32}):([0-9A-F]{4})$/.exec(peer) ?? [];
  const state = STATES[code];
  if (hex === undefined || state === undefined) return undefined;
  // The kernel prints an address as 32-bit words in the host's byte order.
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  const remote = addressFromBytes(
    bytes.subarray(0, 12).equals(IPV4_MAPPED_PREFIX) ? bytes.subarray(12) : bytes,
  );
  return (
    remote && {
      remote,
      remotePort: Number.parseInt(port, 16),
      state,
      timeouts: Number.parseInt(timeouts, 16),
    }
  );
}

/** The file has a heading, and a row for each CPU. */
function countMartians(text: string): number {
  const [heading = [], ...rows] = text.split("\n").map((line) => line.trim().split(/\s+/));
  const column = heading.indexOf("in_martian_src");
  return rows.reduce((sum, row) => sum + (Number.parseInt(row[column] ?? "", 16) || 0), 0);
}

/** A link's mode is the higher of its own setting and that of `all`. 1 is strict, and 2 is loose. */
async function filtersStrictly(proc: string): Promise<boolean> {
  const folder = `${proc}/sys/net/ipv4/conf`;
  const modeOf = async (link: string) => Number(await readText(`${folder}/${link}/rp_filter`));
  const all = await modeOf("all");
  for (const link of await readdir(folder).catch(() => [])) {
    if (Math.max(all, await modeOf(link)) === 1) return true;
  }
  return false;
}

function readText(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
