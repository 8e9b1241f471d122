/** An API server, proxies and an OIDC provider that write what they receive into one log. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net, { type AddressInfo, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { createAuthority } from "../../../../src/pki/index.ts";

/** Go never uses a proxy from the environment for loopback addresses, so the server needs others. */
export const ADDRESS = "10.96.0.1";
export const ADDRESS6 = "fd00::1";
/** Only the proxies resolve it. */
export const NAME = "api.kube.test";

export function jwt(subject: string, exp: number): string {
  return `e30.${Buffer.from(JSON.stringify({ sub: subject, exp })).toString("base64url")}.x`;
}

export const RENEWED = jwt("renewed", 4e9);

export type Servers = Awaited<ReturnType<typeof startServers>>;

export async function startServers() {
  // In a new namespace, even the loopback link is down.
  assert.deepEqual(Object.keys(networkInterfaces()), [], "this test needs its own network namespace");
  const setup = `link set lo up\naddress replace ${ADDRESS} dev lo\naddress replace ${ADDRESS6} dev lo nodad\n`;
  execFileSync("ip", ["-batch", "-"], { input: setup });

  const validity = {
    notBefore: new Date(Date.now() - 3_600_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const authority = await createAuthority({ commonName: "test", validity });
  const other = await createAuthority({ commonName: "other", validity });
  const hosts = [ADDRESS, ADDRESS6, NAME, "127.0.0.1", "localhost"];
  const identity = await authority.issue({ commonName: "server", usages: ["serverAuth"], hosts });
  const client = await authority.issue({ commonName: "jane", usages: ["clientAuth"] });
  const tls = { cert: identity.certificate, key: identity.key, ca: authority.certificate };
  const log: string[] = [];
  const sockets = new Set<Duplex>();
  const servers: net.Server[] = [];

  async function listen(server: net.Server): Promise<number> {
    servers.push(server.on("connection", track));
    await once(server.listen(0, "::"), "listening");
    return (server.address() as AddressInfo).port;
  }

  function track<T extends Duplex>(socket: T): T {
    sockets.add(socket);
    return socket.on("error", () => socket.destroy());
  }

  function relay(socket: Duplex, port: number): void {
    const upstream = track(net.connect(port, "127.0.0.1"));
    socket.pipe(upstream).pipe(socket);
  }

  function api(request: http.IncomingMessage, response: http.ServerResponse): void {
    const socket = request.socket as TLSSocket;
    const headers = Object.entries(request.headersDistinct)
      .filter(([name]) => /^(authorization|impersonate-)/.test(name))
      .map(([name, values]) => `${name}=${Buffer.from(String(values?.join("|")), "latin1")}`);
    const certificate = socket.authorized ? [`certificate=${socket.getPeerCertificate().subject.CN}`] : [];
    const name = socket.servername ? [`sni=${socket.servername}`] : [];
    log.push(["api", request.url?.split("?")[0], ...name, ...certificate, ...headers.sort()].join(" "));
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ gitVersion: "v1.34.0", items: [], metadata: { resourceVersion: "1" } }));
  }

  function httpProxy(server: http.Server, name: string): http.Server {
    const record = ({ method, url, headers }: http.IncomingMessage) => {
      const login = Buffer.from(headers["proxy-authorization"]?.slice(6) ?? "", "base64").toString();
      log.push(`${name} ${method} ${url?.split("?")[0]} ${login}`.trim());
      return login !== "u:wrong";
    };
    server.on("request", (request, response) => record(request) && api(request, response));
    return server.on("connect", (request, socket) => {
      if (!record(request)) return void socket.end("HTTP/1.1 407 Denied\r\n\r\n");
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      relay(socket, Number(request.url?.split(":").at(-1)));
    });
  }

  /** RFC 1928, with the passwords of RFC 1929. Each message arrives in one piece. */
  async function socks(socket: Socket): Promise<void> {
    const next = async (): Promise<Buffer> => (await once(socket, "data"))[0];
    const hasLogin = (await next()).subarray(2).includes(2);
    socket.write(Buffer.of(5, hasLogin ? 2 : 0));
    let login = "";
    if (hasLogin) {
      const message = await next();
      const end = 2 + message.readUInt8(1);
      login = `${message.subarray(2, end)}:${message.subarray(end + 1)}`;
      socket.write(Buffer.of(1, login === "u:wrong" ? 1 : 0));
    }
    const request = await next();
    const host = request[3] === 3 ? request.subarray(5, -2).toString() : request.subarray(4, -2).join(".");
    log.push(`socks ${host} ${login}`.trim());
    socket.write(Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0));
    relay(socket, request.readUInt16BE(request.length - 2));
  }

  /** The client "form" must send its secret in the form. The refresh token "revoked" is refused. */
  async function oidc(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const form = new URLSearchParams(await text(request));
    form.sort();
    log.push(`oidc ${request.url} ${form} ${request.headers.authorization ?? ""}`.trim());
    const send = (status: number, body: object) =>
      void response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    if (request.url?.startsWith("/old/"))
      return void response.writeHead(301, { location: request.url.slice(4) }).end();
    if (request.method === "GET")
      return send(200, { token_endpoint: `https://${request.headers.host}/token` });
    if (request.headers.authorization?.startsWith(`Basic ${btoa("for")}`))
      return send(401, { error: "invalid_client" });
    if (form.get("refresh_token") === "revoked") return send(400, { error: "invalid_grant" });
    send(200, { access_token: "a", id_token: RENEWED, refresh_token: "second" });
  }

  return {
    log,
    client,
    ca: authority.certificate,
    otherCa: other.certificate,
    port: await listen(https.createServer({ ...tls, requestCert: true, rejectUnauthorized: false }, api)),
    plainPort: await listen(http.createServer(api)),
    proxy: `127.0.0.1:${await listen(httpProxy(http.createServer(), "proxy"))}`,
    tlsProxy: `127.0.0.1:${await listen(httpProxy(https.createServer(tls), "tls-proxy"))}`,
    socksProxy: `127.0.0.1:${await listen(net.createServer((socket) => void socks(socket).catch(() => {})))}`,
    oidcPort: await listen(https.createServer(tls, oidc)),
    close() {
      for (const server of servers) server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
