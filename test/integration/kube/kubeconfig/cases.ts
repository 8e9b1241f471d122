/** Kubeconfigs and environments on which kgctl and kubectl must agree. */
import { dump } from "js-yaml";
import { ADDRESS, ADDRESS6, jwt, NAME, RENEWED, type Servers } from "./servers.ts";

export interface Case {
  /** Relative to an empty home folder. `config` is the default of KUBECONFIG. */
  readonly files: Record<string, string | Buffer>;
  readonly env?: Record<string, string>;
  readonly args?: readonly string[];
  /** Part of the log. It shows that the case exercises what it is named for. */
  readonly sees?: string;
  /** Both must fail, and kgctl with this message. */
  readonly refused?: RegExp;
}

const V1 = "client.authentication.k8s.io/v1";

/** Records its input and returns it as the output that OUTPUT holds. */
const PLUGIN = `#!/bin/sh
printf '%s' "$KUBERNETES_EXEC_INFO" >"$HOME/exec-info"
printf '%s|' "$@" "$EXTRA" "$(cat)" >"$HOME/exec-input"
printf '%s' "$OUTPUT"
`;

export function cases(servers: Servers): Record<string, Case> {
  const { port, ca, otherCa, client, proxy, tlsProxy, socksProxy } = servers;
  const server = `https://${ADDRESS}:${port}`;
  const named = `https://${NAME}:${port}`;
  const plain = `${ADDRESS}:${servers.plainPort}`;
  const noCa = { "certificate-authority-data": undefined };
  const pair = { "client-certificate-data": btoa(client.certificate), "client-key-data": btoa(client.key) };
  const yaml = (value: object) => dump(value, { lineWidth: -1, skipInvalid: true, noRefs: true });
  const parts = (user: object = { token: "t" }, cluster: object = {}) => ({
    clusters: [{ name: "k", cluster: { server, "certificate-authority-data": btoa(ca), ...cluster } }],
    contexts: [{ name: "c", context: { cluster: "k", user: "u" } }],
    "current-context": "c",
    users: [{ name: "u", user }],
  });
  const config = (user?: object, cluster?: object) => yaml(parts(user, cluster));
  const good = config();
  const token = "authorization=Bearer t";
  const text = (content: string | Buffer, sees = token): Case => ({ files: { config: content }, sees });
  const user = (fields: object, sees: string, files = {}): Case => ({
    files: { config: config(fields), ...files },
    sees,
  });
  const cluster = (fields: object, sees: string, env = {}, files = {}): Case => ({
    files: { config: config(undefined, fields), ...files },
    env,
    sees,
  });
  const refused = (base: Case, message: RegExp): Case => ({ ...base, sees: "", refused: message });
  const merged = (KUBECONFIG: string, files: Case["files"], sees = token) => ({
    files,
    env: { KUBECONFIG },
    sees,
  });
  const [direct, proxied] = ["^api ", "^proxy CONNECT"];
  const noProxy = (NO_PROXY: string, sees: string, address = server) =>
    cluster({ server: address }, sees, { HTTPS_PROXY: `http://${proxy}`, NO_PROXY });
  const exempt = (NO_PROXY: string) => refused(noProxy(NO_PROXY, "", named), /its name does not resolve/);

  function exec(
    sees: string,
    fields: object = {},
    more: { user?: object; cluster?: object; output?: string } = {},
  ) {
    const { apiVersion } = { apiVersion: V1, ...fields };
    const output =
      more.output ?? JSON.stringify({ apiVersion, kind: "ExecCredential", status: { token: "p" } });
    const env = [
      { name: "OUTPUT", value: output },
      { name: "EXTRA", value: "a=b c" },
    ];
    const settings = {
      apiVersion,
      command: "./plugin",
      args: ["x", ""],
      interactiveMode: "Never",
      env,
      ...fields,
    };
    const files = {
      "dir/config": config({ exec: settings, ...more.user }, more.cluster),
      "dir/plugin": PLUGIN,
    };
    return merged("dir/config", files, sees);
  }
  const credential = (status: object) => JSON.stringify({ apiVersion: V1, kind: "ExecCredential", status });

  function oidcUser(settings: object = {}) {
    const defaults = {
      "idp-issuer-url": `https://${ADDRESS}:${servers.oidcPort}/`,
      "idp-certificate-authority-data": btoa(ca),
      "client-id": "id",
      "client-secret": "s:/é",
      "id-token": jwt("old", 1),
      "refresh-token": "first",
    };
    return { "auth-provider": { name: "oidc", config: { ...defaults, ...settings } } };
  }
  const noProviderCa = { "idp-certificate-authority-data": undefined };

  return {
    "a token": text(good),
    "JSON with tabs": text(JSON.stringify(parts(), undefined, "\t")),
    "UTF-16 and CRLF": text(Buffer.from(`\ufeff${good.replaceAll("\n", "\r\n")}`, "utf16le")),
    "a byte order mark and further documents": text(`\ufeff---\n${good}---\nusers: []\n---\n`),
    "a repeated key": text(`current-context: gone\n${good}`),
    "a merge key": text(good.replace("token: t", "<<: {token: t}")),
    "a YAML 1.1 boolean": text(
      good.replace(/certificate-authority-data: .*/, "insecure-skip-tls-verify: yes"),
    ),
    "wrapped base64": cluster({ "certificate-authority-data": btoa(ca).replace(/.{64}/g, "$&\n") }, token),
    "empty and null fields": {
      ...text(
        config(
          {
            token: "t",
            tokenFile: "",
            as: "",
            "as-groups": [],
            "as-user-extra": {},
            exec: null,
            username: "",
          },
          { "proxy-url": "", "certificate-authority": "", "tls-server-name": null, extensions: null },
        ),
      ),
    },
    "an unnamed context": text(good.replace("- name: c\n   ", "-").replace("current-context: c\n", "")),
    "no context, and unnamed entries": text(
      yaml({ clusters: [{ cluster: parts().clusters[0]?.cluster }], users: [{ user: { token: "t" } }] }),
    ),
    "a token that is a number": refused(text(good.replace("token: t", "token: 123")), /not a string/),
    "a missing context": refused({ files: { config: good }, args: ["--context=x"] }, /no entry named "x"/),
    "a missing user": refused(text(good.replace("name: u", "name: v")), /no entry named "u"/),

    "~/.kube/config": merged("", { ".kube/config": good }),
    "--kubeconfig over KUBECONFIG": { ...merged("a", { a: "[", b: good }), args: ["--kubeconfig=b"] },
    "a missing --kubeconfig": refused({ ...text(good), args: ["--kubeconfig=b"] }, /no such file/),
    "merging, where the first entry wins whole": merged(
      "a:b",
      { a: yaml({ users: parts().users }), b: config({ token: "b", as: "x" }) },
      `${token}$`,
    ),
    "merging, where the first current-context wins": merged("a:b:c", {
      a: 'current-context: ""',
      b: "current-context: c",
      c: good.replace("current-context: c", "current-context: gone"),
    }),
    "merging missing, empty and repeated files": merged(":gone:a::b:c:c:", { a: "", b: "# none\n", c: good }),
    "merging with paths relative to each file": merged("x/a:y/b", {
      "x/a": yaml({ users: [{ name: "u", user: { tokenFile: "file" } }] }),
      "x/file": "t\n",
      "y/b": config(undefined, { ...noCa, "certificate-authority": "file" }),
      "y/file": ca,
    }),
    "merging a broken file": refused(merged("a:b", { a: good, b: "a: [" }), /kubeconfig b: it is not YAML/),
    "merging only missing files": refused(merged("a:b", {}), /a or b: no such file/),

    "a client certificate": user(pair, "certificate=jane$"),
    "a certificate and key in one file": user({ "client-certificate": "p", "client-key": "p" }, "jane", {
      p: `${client.key}\n${client.certificate}`,
    }),
    "a key without a certificate": user({ token: "t", "client-key": "gone" }, token),
    "a certificate without a key": refused(user({ ...pair, "client-key-data": "" }, ""), /no client-key/),
    "a token file beside a token": user({ token: "x", tokenFile: "f" }, token, { f: " t\r\n" }),
    "a missing token file beside a token": user({ token: "t", tokenFile: "gone" }, token),
    "a missing token file": refused(user({ tokenFile: "gone" }, ""), /no such file/),
    "a password": user({ username: "jü", password: "p:w" }, "authorization=Basic asO8OnA6dw=="),
    "a password beside a token": refused(user({ token: "t", username: "u" }, ""), /both a token and/),
    "a password in the address": cluster({ server: server.replace("//", "//u:p%40@") }, "Basic dTpwQA=="),
    "an address with a path": cluster({ server: `${server}/k8s/c-1/?x=y` }, "api /k8s/c-1/PATH"),
    "an IPv6 address": cluster({ server: `https://[${ADDRESS6}]:${port}` }, token),
    "HTTP, which gets no token": cluster({ server: `http://${plain}` }, "/PATH$"),
    "an address without a scheme": cluster({ server: plain }, "/PATH$"),
    "a TLS server name": cluster({ "tls-server-name": NAME }, `sni=${NAME}`),

    impersonation: user(
      {
        token: "t",
        as: "jürgen",
        "as-uid": "1",
        "as-groups": ["a, b", "c"],
        "as-user-extra": { "x.io/é%": ["1", "2"] },
      },
      "extra-x.io%2f%c3%a9%25=1\\|2 impersonate-group=a, b\\|c impersonate-uid=1 impersonate-user=jürgen",
    ),
    "--as": { ...user({ token: "t", as: "x", "as-groups": ["g"] }, "group=g .*user=y"), args: ["--as=y"] },
    "--as-group": {
      ...user({ token: "t", as: "x", "as-groups": ["g"] }, "group=h\\|i "),
      args: ["--as-group=h", "--as-group=i"],
    },
    "groups without a user": refused(user({ token: "t", "as-groups": ["g"] }, ""), /but no "as"/),

    "an unknown CA": refused(cluster(noCa, ""), /not signed by/),
    SSL_CERT_FILE: cluster(noCa, token, { SSL_CERT_FILE: "roots" }, { roots: `# x\n${otherCa}\n${ca}` }),
    SSL_CERT_DIR: cluster(noCa, token, { SSL_CERT_DIR: "gone:d" }, { "d/any name": ca, "d/sub/x": "" }),
    "a damaged certificate among the roots": cluster(
      noCa,
      token,
      { SSL_CERT_FILE: "roots" },
      { roots: `-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n${ca}` },
    ),
    "SSL_CERT_FILE beside another CA": refused(
      cluster({ "certificate-authority-data": btoa(otherCa) }, "", { SSL_CERT_FILE: "roots" }, { roots: ca }),
      /not signed by/,
    ),

    HTTPS_PROXY: cluster({ server: named }, `^proxy CONNECT ${NAME}:\\d+ u:p@\n`, {
      HTTPS_PROXY: `http://u:p%40@${proxy}`,
    }),
    "https_proxy without a scheme": cluster({}, proxied, { https_proxy: proxy }),
    "HTTPS_PROXY for IPv6": noProxy("", proxied, `https://[${ADDRESS6}]:${port}`),
    "HTTPS_PROXY for loopback": noProxy("", direct, `https://127.0.0.1:${port}`),
    "HTTPS_PROXY for localhost": noProxy("", direct, `https://localhost:${port}`),
    "HTTPS_PROXY with SOCKS": cluster({}, `^socks ${ADDRESS}`, { HTTPS_PROXY: `socks5://${socksProxy}` }),
    "HTTP_PROXY and ALL_PROXY for HTTPS": cluster({}, direct, { HTTP_PROXY: proxy, ALL_PROXY: proxy }),
    "HTTP_PROXY for HTTP": cluster({ server: `http://${plain}` }, "^proxy GET http://.* u:p\n", {
      HTTP_PROXY: `u:p@${proxy}`,
    }),
    "NO_PROXY with *": noProxy("x, *", direct),
    "NO_PROXY with a CIDR": noProxy("x, 10.96.7.7/12", direct),
    "NO_PROXY with an IPv6 CIDR": noProxy("fd00::/8", direct, `https://[${ADDRESS6}]:${port}`),
    "NO_PROXY with an IPv6 address": noProxy(`[FD00:0::1]:${port}`, direct, `https://[${ADDRESS6}]:${port}`),
    "NO_PROXY with the port": noProxy(`${ADDRESS}:${port}`, direct),
    "NO_PROXY with near misses": noProxy(`${ADDRESS}:1,10.97.0.0/16,.0.1,10.96.*,::/0,,`, proxied),
    "NO_PROXY with the name": exempt(NAME.toUpperCase()),
    "NO_PROXY with the domain": exempt("kube.test"),
    "NO_PROXY with a wildcard": exempt(`*.kube.test:${port}`),
    "NO_PROXY with other names": noProxy(`.${NAME},ube.test,${NAME}:1,10.0.0.0/8`, proxied, named),
    "proxy-url over the environment": cluster({ "proxy-url": `http://${proxy}` }, proxied, {
      HTTPS_PROXY: "127.0.0.1:1",
      NO_PROXY: "*",
    }),
    "proxy-url with HTTPS": cluster(
      { "proxy-url": `https://u:p@${tlsProxy}` },
      "^tls-proxy CONNECT .* u:p\n",
    ),
    "proxy-url with SOCKS": cluster(
      { server: named, "proxy-url": `socks5://u:p%40@${socksProxy}` },
      `^socks ${NAME} u:p@`,
    ),
    "proxy-url with a certificate and a server name": text(
      config(pair, {
        "proxy-url": `http://${proxy}`,
        server: `https://x.test:${port}`,
        "tls-server-name": NAME,
      }),
      `${proxied}.*\n.*sni=${NAME} certificate=jane`,
    ),
    "proxy-url to a server with another address": refused(
      cluster({ "proxy-url": `http://${proxy}`, server: `https://10.9.9.9:${port}` }, ""),
      /certificate is for other names/,
    ),
    "a proxy that refuses": refused(
      cluster({ "proxy-url": `http://u:wrong@${proxy}` }, ""),
      /the proxy .*\(407 /,
    ),
    "a SOCKS proxy that refuses": refused(
      cluster({ "proxy-url": `socks5://u:wrong@${socksProxy}` }, ""),
      /the proxy .*Authentication failed/,
    ),
    "a proxy that is down": refused(
      cluster({}, "", { HTTPS_PROXY: "127.0.0.1:1" }),
      /ECONNREFUSED.*HTTPS_PROXY/,
    ),
    "proxy-url without a scheme": refused(
      cluster({ "proxy-url": `u:wrong@${proxy}` }, ""),
      /proxy-url is not/,
    ),

    "a plugin": exec("Bearer p"),
    "a v1beta1 plugin": exec("Bearer p", { apiVersion: `${V1}beta1`, interactiveMode: undefined }),
    "a plugin on the PATH": exec("Bearer p", { command: "sh", args: ["-c", 'printf %s "$OUTPUT"'] }),
    "a plugin that gets cluster.config": exec(
      '"config":\\{"audience"',
      { provideClusterInfo: true },
      {
        cluster: {
          "tls-server-name": NAME,
          "proxy-url": `http://${proxy}`,
          "disable-compression": true,
          extensions: [{ name: "client.authentication.k8s.io/exec", extension: { audience: ["a", 1] } }],
        },
      },
    ),
    "a plugin that gets an insecure cluster": exec(
      '"insecure-skip-tls-verify":true',
      { provideClusterInfo: true, interactiveMode: "IfAvailable" },
      { cluster: { ...noCa, "insecure-skip-tls-verify": true } },
    ),
    "a plugin that returns a certificate": exec(
      "certificate=jane",
      {},
      { output: credential({ clientCertificateData: client.certificate, clientKeyData: client.key }) },
    ),
    "a plugin that prints YAML": exec(
      "Bearer y",
      {},
      { output: yaml(JSON.parse(credential({ token: "y" }))) },
    ),
    "a token beside a plugin": exec(`${token}$`, {}, { user: { token: "t" } }),
    "a certificate beside a plugin": exec("jane$", {}, { user: pair }),
    "a password beside a plugin": exec("Basic dTo=$", {}, { user: { username: "u" } }),
    "a plugin that needs a terminal": refused(exec("", { interactiveMode: "Always" }), /not a terminal/),
    "a missing plugin": refused(
      exec("", { command: "gone", installHint: "Run\nthis" }),
      /install it:\n {2}Run\n {2}this/,
    ),
    "a plugin that fails": refused(
      exec("", { command: "sh", args: ["-c", "exit 3", "wrong"] }),
      /exit code 3/,
    ),
    "a plugin that returns nothing": refused(exec("", {}, { output: "wrong: [" }), /neither a token nor/),

    "OIDC with a valid token": user(oidcUser({ "id-token": RENEWED }), `^api .*${RENEWED}`),
    "OIDC with an expired token": user(oidcUser(), `refresh_token=first Basic .*\napi .*${RENEWED}`),
    "OIDC with the secret in the form": user(
      oidcUser({ "client-id": "form", "id-token": "" }),
      "client_secret=",
    ),
    "OIDC with a redirect and a CA file": user(
      oidcUser({
        ...noProviderCa,
        "idp-certificate-authority": "ca",
        "idp-issuer-url": `https://${ADDRESS}:${servers.oidcPort}/old`,
      }),
      RENEWED,
      { ca },
    ),
    "OIDC through a proxy, with system roots": {
      ...user(
        oidcUser({ ...noProviderCa, "idp-issuer-url": `https://${NAME}:${servers.oidcPort}` }),
        proxied,
        { ca },
      ),
      env: { HTTPS_PROXY: proxy, SSL_CERT_FILE: "ca" },
    },
    "OIDC in the second file": merged(
      "a:b",
      { a: yaml({ ...parts(), users: [] }), b: config(oidcUser()) },
      RENEWED,
    ),
    "OIDC beside a certificate": user({ ...oidcUser(), ...pair }, `jane .*${RENEWED}`),
    "a token beside OIDC": user({ ...oidcUser(), token: "t" }, `^api .*${token}$`),
    "OIDC with a revoked token": refused(
      user(oidcUser({ "refresh-token": "revoked" }), ""),
      /invalid_grant.*log in/,
    ),
    "OIDC without a refresh token": refused(user(oidcUser({ "refresh-token": "" }), ""), /no refresh-token/),
    "the gcp auth-provider": refused(user({ "auth-provider": { name: "gcp" } }, ""), /use an exec plugin/),
  };
}
