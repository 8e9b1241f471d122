/**
 * The contract between the client in src/kube and an API server, run against both the embedded and the real
 * server. Each group creates uniquely named objects, reads only those and deletes them afterwards, so the
 * server may be shared.
 */
import type { ClusterConfig } from "../../../../src/kube/index.ts";
import { credentialContract } from "./credentials.ts";
import { electionContract } from "./election.ts";
import { reflectorContract } from "./reflectors.ts";
import { requestContract } from "./requests.ts";
import { watchContract } from "./watches.ts";

/** A running API server, with controls for injecting faults. */
export interface ServerUnderTest {
  /** The address and an administrator's credentials. */
  readonly config: ClusterConfig;
  /** Stops listening and drops open connections. */
  stop(): Promise<void>;
  /** Restarts at the same address with the same objects. Resolves once it serves requests. */
  start(): Promise<void>;
  /** Expires every resource version issued so far. May end watches and drop connections. */
  expire(): Promise<void>;
  /** Returns a token that may only get, list and watch Nodes. */
  issueToken(): Promise<string>;
  /** Resolves once the server rejects the token with 401. */
  revokeToken(token: string): Promise<void>;
  close(): Promise<void>;
}

/** Registers the tests. `open` is called once per group, and `name` prefixes the group titles. */
export function kubeContract(name: string, open: () => Promise<ServerUnderTest>): void {
  requestContract(name, open);
  watchContract(name, open);
  reflectorContract(name, open);
  credentialContract(name, open);
  electionContract(name, open);
}
