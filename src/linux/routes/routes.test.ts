import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { parseAddress, parsePrefix } from "../../ip/index.ts";
import { finish, MAIN_TABLE, ROUTE_PROTOCOL, type Route } from "../../mesh/index.ts";
import { LinkRoles, LinksByRole } from "../links/roles.ts";
import {
  FakeAddon,
  type FakeDatagram,
  kernelAck,
  kernelDone,
  kernelMessage,
} from "../netlink/fake-addon.test-kit.ts";
import {
  ByteWriter,
  NETLINK_ROUTE,
  type NetlinkMessage,
  NetlinkSocket,
  NLM_F_DUMP,
  NLM_F_EXCL,
  NLM_F_REPLACE,
} from "../netlink/index.ts";
import { RTM_DELROUTE, RTM_GETLINK, RTM_GETROUTE, RTM_NEWROUTE } from "../netlink/rtnetlink.ts";
import { addRouteRequest, type RouteSpec } from "./codec.ts";
import { readOwnRoutes, removeRoutes, setRoutes } from "./routes.ts";

const MESH_INDEX = 7;
const OLD: RouteSpec = {
  kind: "unicast",
  destination: parsePrefix("fd02::/64") ?? assert.fail(),
  gateway: parseAddress("fd04::2"),
  link: MESH_INDEX,
  source: undefined,
  table: MAIN_TABLE,
  metric: 0,
  protocol: ROUTE_PROTOCOL,
};
const NEW: Route = { ...route(OLD), gateway: undefined };

test("deletes and re-adds an IPv6 route that the kernel cannot replace", () => {
  const calls: string[] = [];
  const kernel = fakeKernel([OLD], calls, (message) =>
    message.type === RTM_NEWROUTE && (message.flags & NLM_F_REPLACE) !== 0
      ? constants.errno.ENOENT
      : undefined,
  );
  assert.deepEqual(setRoutes(kernel.socket, kernel.links, [NEW]), []);
  assert.deepEqual(calls, ["add excl: EEXIST", "replace: ENOENT", "remove", "add excl"]);
});

test("ignores routes in other tables or with another protocol", () => {
  const others = [
    { ...OLD, table: 100 },
    { ...OLD, protocol: 4, metric: 3 },
  ];
  const kernel = fakeKernel([OLD, ...others], [], () => undefined);
  const routes = finish(readOwnRoutes(kernel.socket, kernel.links));
  assert.deepEqual(
    routes.map((own) => [own.destination.text, own.link, own.gateway?.text, own.table]),
    [["fd02::/64", "mesh", "fd04::2", MAIN_TABLE]],
  );
});

test("reads a route through a link without a role as having no link", () => {
  const kernel = fakeKernel([{ ...OLD, link: 99 }], [], () => undefined);
  assert.equal(finish(readOwnRoutes(kernel.socket, kernel.links))[0]?.link, undefined);
});

test("reads no routes and does not fail if IPv6 is disabled", () => {
  const kernel = fakeKernel([], [], (message) =>
    message.payload[0] === 10 ? constants.errno.EAFNOSUPPORT : undefined,
  );
  assert.deepEqual(finish(readOwnRoutes(kernel.socket, kernel.links)), []);
});

test("ignores the removal of a missing route, and reports other errors with the route", () => {
  let errno = constants.errno.ESRCH;
  const kernel = fakeKernel([], [], (message) => (message.type === RTM_DELROUTE ? errno : undefined));
  assert.deepEqual(removeRoutes(kernel.socket, kernel.links, [NEW]), []);
  errno = constants.errno.EPERM;
  const [failure] = removeRoutes(kernel.socket, kernel.links, [NEW]);
  assert.equal(failure?.message, "cannot remove route fd02::/64 dev kilo0: EPERM");
  assert.equal(failure?.code, "EPERM");
});

/** A fake kernel with these routes and one link. `refuse` returns an errno to reject a message. */
function fakeKernel(
  routes: readonly RouteSpec[],
  calls: string[],
  refuse: (message: NetlinkMessage) => number | undefined,
) {
  let installed = [...routes];
  const answer = (message: NetlinkMessage): FakeDatagram[] => {
    const errno = refuse(message);
    if (message.type === RTM_GETLINK) return [linkReply(message), kernelAck(message)];
    if ((message.flags & NLM_F_DUMP) === NLM_F_DUMP && message.type === RTM_GETROUTE) {
      if (errno !== undefined) return [kernelAck(message, errno)];
      return [...installed.map((own) => routeReply(own, message)), kernelDone(message)];
    }
    if (message.type === RTM_DELROUTE) {
      calls.push("remove");
      installed = [];
      return [kernelAck(message, errno)];
    }
    const exclusive = (message.flags & NLM_F_EXCL) !== 0;
    const result = errno ?? (exclusive && installed.length > 0 ? constants.errno.EEXIST : 0);
    const name = { 0: "", [constants.errno.EEXIST]: ": EEXIST", [constants.errno.ENOENT]: ": ENOENT" }[
      result
    ];
    calls.push(`${exclusive ? "add excl" : "replace"}${name}`);
    return [kernelAck(message, result)];
  };
  const addon = new FakeAddon((messages) => messages.flatMap(answer));
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon });
  return { socket, links: LinksByRole.read(socket, new LinkRoles({ mesh: "kilo0" })) };
}

function linkReply(request: NetlinkMessage): Uint8Array {
  const payload = new ByteWriter().u32(0).u32(MESH_INDEX).u32(1).u32(0).attributeText(3, "kilo0").finish();
  return kernelMessage({ type: 16, sequence: request.sequence, payload });
}

function routeReply(own: RouteSpec, request: NetlinkMessage): Uint8Array {
  const { payload } = addRouteRequest(own, 0, "");
  return kernelMessage({ type: RTM_NEWROUTE, flags: 2, sequence: request.sequence, payload });
}

function route(own: RouteSpec): Route {
  const { kind, destination, gateway, source, table, metric } = own;
  return { kind, destination, link: "mesh", gateway, source, table, metric };
}
