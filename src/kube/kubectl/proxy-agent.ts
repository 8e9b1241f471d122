/** HTTP agents that connect through an HTTP, HTTPS or SOCKS5 proxy. The proxy resolves the server's name. */
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net, { isIP, type Socket } from "node:net";
import { unescape as percentDecode } from "node:querystring";
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { SocksClient } from "socks";
import { codeOf, ProxyFailure } from "../client/failures.ts";
import type { ProxyServer } from "../config/cluster-config.ts";
import { basicAuthorization } from "./headers.ts";

/** Below the transport's connect timeout, so that the error names the proxy. */
const PROXY_TIMEOUT_MS = 9_000;

const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };
const SOCKS_PORT = 1080;

export function hostAndPort({ hostname, port, protocol }: URL): { host: string; port: number } {
  return {
    host: hostname.replace(/^\[(.*)\]$/, "$1"),
    port: port === "" ? (DEFAULT_PORTS[protocol] ?? SOCKS_PORT) : Number(port),
  };
}

/** @param setting where the proxy is configured, for messages */
export function proxyServer(proxy: URL, server: URL, setting: string): ProxyServer {
  const name = `${proxy.protocol}//${proxy.host}`;
  const isSocks = proxy.protocol.startsWith("socks");
  const isTls = server.protocol === "https:";

  function createAgent(agentOptions: https.AgentOptions): http.Agent {
    const agent = isTls ? new https.Agent(agentOptions) : new http.Agent(agentOptions);
    /** The agent does not know these yet, and they would keep the process alive after it is closed. */
    const pending = new Set<Socket>();

    async function connect(options: tls.ConnectionOptions): Promise<Duplex> {
      const socket = connectToProxy(proxy, {
        ...agentOptions,
        ...options,
        servername: agentOptions.servername,
      });
      const timer = setTimeout(() => socket.destroy(new Error("no response in time")), PROXY_TIMEOUT_MS);
      pending.add(socket);
      // Errors reach the code below through their own listeners. This one covers the gaps between the steps.
      socket.on("error", () => {});
      try {
        await once(socket, proxy.protocol === "https:" ? "secureConnect" : "connect");
        socket.setKeepAlive(true, agentOptions.keepAliveMsecs);
        if (isSocks) await socksHandshake(socket, proxy, server);
        else if (isTls) await requestTunnel(socket, proxy, server);
      } catch (error) {
        socket.destroy();
        throw new ProxyFailure(
          `the proxy ${name} did not connect to ${server.origin} (${failureReason(error)}); check ${setting}`,
        );
      } finally {
        clearTimeout(timer);
        pending.delete(socket);
      }
      return isTls ? tls.connect({ ...options, socket }) : socket;
    }

    const { destroy, addRequest } = agent as http.Agent & { addRequest: (...args: unknown[]) => void };
    return Object.assign(agent, {
      createConnection(options: tls.ConnectionOptions, done: (error: unknown, socket?: Duplex) => void) {
        connect(options).then((socket) => done(null, socket), done);
      },
      addRequest(request: http.ClientRequest, options: unknown) {
        // Proxies usually allow CONNECT only for TLS. Plain requests name their target (RFC 9112, section 3.2.2).
        if (!isTls && !isSocks) {
          request.path = `${server.origin}${request.path}`;
          for (const header of Object.entries(loginHeaders(proxy))) request.setHeader(...header);
        }
        addRequest.call(agent, request, options);
      },
      destroy() {
        for (const socket of pending) socket.destroy(new Error("the client was closed"));
        destroy.call(agent);
      },
    });
  }

  return { url: new URL(name), createAgent };
}

/** Like kubectl, this applies the cluster's CA, client certificate and TLS server name to an HTTPS proxy too. */
function connectToProxy(proxy: URL, options: tls.ConnectionOptions): Socket {
  const { host, port } = hostAndPort(proxy);
  if (proxy.protocol !== "https:") return net.connect({ host, port });
  const servername = options.servername ?? (isIP(host) === 0 ? host : "");
  return tls.connect({ ...options, host, port, servername });
}

function loginHeaders({ username, password }: URL): Record<string, string> {
  if (username === "" && password === "") return {};
  return { "proxy-authorization": basicAuthorization(percentDecode(username), percentDecode(password)) };
}

async function requestTunnel(socket: Socket, proxy: URL, server: URL): Promise<void> {
  const target = `${server.hostname}:${hostAndPort(server).port}`;
  const request = http.request({
    method: "CONNECT",
    path: target,
    headers: { host: target, connection: "keep-alive", ...loginHeaders(proxy) },
    createConnection: () => socket,
  });
  const [{ statusCode }] = await once(request.end(), "connect");
  if (statusCode !== 200) throw new Error(`${statusCode} ${http.STATUS_CODES[statusCode] ?? ""}`.trim());
}

async function socksHandshake(socket: Socket, proxy: URL, server: URL): Promise<void> {
  const login = { userId: percentDecode(proxy.username), password: percentDecode(proxy.password) };
  await SocksClient.createConnection({
    command: "connect",
    proxy: { ...hostAndPort(proxy), type: 5, ...login },
    destination: hostAndPort(server),
    existing_socket: socket,
  });
}

/** The error itself is dropped, because those of the SOCKS library carry the password in their options. */
function failureReason(error: unknown): string {
  const code = codeOf(error);
  return code === "UNKNOWN" && error instanceof Error ? error.message : code;
}
