import type {
  FailoverOptions,
  FailoverOutput,
  FailoverStatus,
  FailoverView,
  HostCondition,
  Message,
  StoredClaim,
} from "./types.ts";

/** One node's part in gateway failover. Call `poll` after each input, and at the time that it returns. */
export class Failover {
  /** @param stored the claims that the previous agent kept */
  constructor(_options: FailoverOptions, stored: readonly StoredClaim[] = []) {
    this.stored = stored;
  }

  readonly stored: readonly StoredClaim[];

  /** @param view undefined while the mesh has no failover, which drops all claims */
  setView(_view: FailoverView | undefined, _now: number): void {}

  setHost(_host: HostCondition): void {}

  probeAnswered(_id: number, _now: number): void {}

  /** Reports a probe that did not leave this host, so that it does not count as lost. */
  probeNotSent(_id: number): void {}

  /** @param from the authenticated sender */
  receive(_from: string, _message: Message, _now: number): void {}

  /** Reports that the switch to `node` has been precomputed. */
  prepared(_node: string): void {}

  poll(_now: number): FailoverOutput {
    return {
      probes: [],
      messages: [],
      prepare: [],
      claimsChanged: false,
      claimed: undefined,
      wakeAt: Infinity,
    };
  }

  /** The epoch of each node's claim, by name. */
  get epochs(): ReadonlyMap<string, number> {
    return new Map();
  }

  status(_now: number): FailoverStatus {
    return {
      role: "off",
      leader: undefined,
      epoch: 0,
      isReady: false,
      obstacle: undefined,
      unacknowledged: 0,
      handover: undefined,
    };
  }
}
