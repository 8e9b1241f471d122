import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { CLIENT, SERVER, TEST_CA } from "../certificates.test-kit.ts";
import { ConfigError } from "../errors.ts";
import type { ConfigHost } from "./cluster-config.ts";
import { withToken } from "./kubeconfig.ts";
import { type ConfigFlags, loadClusterConfig, parseClusterConfig } from "./load.ts";

const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const POD_ENV = { KUBERNETES_SERVICE_HOST: "10.96.0.1", KUBERNETES_SERVICE_PORT: "443" };

describe("in-cluster configuration", () => {
  it("is taken from the pod's mounted service account", () => {
    const config = loadClusterConfig({}, pod());
    assert.equal(config.server, "https://10.96.0.1:443");
    assert.equal(config.namespace, "kube-system");
    assert.deepEqual(config.credentials(), { token: "first", ca: TEST_CA });
  });

  it("writes an IPv6 service address in brackets", () => {
    const config = loadClusterConfig({}, pod({ ...POD_ENV, KUBERNETES_SERVICE_HOST: "fd00::1" }));
    assert.equal(config.server, "https://[fd00::1]:443");
  });

  it("rereads a rotated token, and keeps the last one while the file is missing or empty", () => {
    const files = podFiles();
    const config = loadClusterConfig({}, hostWith(POD_ENV, files));
    files.set(`${ACCOUNT}/token`, "second\n");
    assert.equal(config.credentials().token, "second");
    files.delete(`${ACCOUNT}/token`);
    assert.equal(config.credentials().token, "second");
    files.set(`${ACCOUNT}/token`, "");
    assert.equal(config.credentials().token, "second");
  });

  it("reports a missing token file", () => {
    assertRejected(
      {},
      hostWith(POD_ENV, new Map()),
      "Unreadable",
      /service account token .*token: no such file/,
    );
  });

  it("suggests --kubeconfig outside a pod", () => {
    assertRejected({}, hostWith({}, new Map()), "NoCluster", /--kubeconfig FILE/);
  });

  it("--master replaces the address and keeps the credentials", () => {
    const config = loadClusterConfig({ master: "https://10.0.0.1:6443" }, pod());
    assert.equal(config.server, "https://10.0.0.1:6443");
    assert.equal(config.credentials().token, "first");
    const alone = loadClusterConfig({ master: "http://127.0.0.1:8080" }, hostWith({}, new Map()));
    assert.deepEqual([alone.server, alone.credentials()], ["http://127.0.0.1:8080", {}]);
  });
});

describe("kubeconfig", () => {
  it("yields the server, server name, namespace, CA and client certificate of the current context", () => {
    const config = load(kubeconfig());
    assert.equal(config.server, "https://10.0.0.1:6443");
    assert.equal(config.serverName, "kube.test");
    assert.equal(config.namespace, "team");
    assert.equal(config.insecureSkipTlsVerify, false);
    assert.deepEqual(config.credentials(), {
      ca: TEST_CA,
      certificate: CLIENT.certificate,
      key: CLIENT.key,
      token: undefined,
    });
  });

  it("uses another context on request", () => {
    const config = load(kubeconfig(), {}, { context: "tokens" });
    assert.equal(config.server, "https://10.0.0.2:6443");
    assert.equal(config.insecureSkipTlsVerify, true);
    assert.equal(config.credentials().token, "abc");
  });

  it("resolves files against its folder, rereads them, and prefers tokenFile to token", () => {
    const files = new Map([
      ["/etc/k/ca.pem", TEST_CA],
      ["/run/token", "one\n"],
      [
        "/etc/k/config",
        kubeconfig({ user: "{token: fixed, tokenFile: /run/token}", ca: "certificate-authority: ca.pem" }),
      ],
    ]);
    const config = loadClusterConfig({ kubeconfig: "/etc/k/config" }, hostWith({}, files));
    assert.deepEqual(config.credentials(), {
      ca: TEST_CA,
      certificate: undefined,
      key: undefined,
      token: "one",
    });
    files.set("/run/token", "two\n");
    assert.equal(config.credentials().token, "two");
  });

  it("reads a client certificate from files, as the kubelet's kubeconfig requires", () => {
    const files = { "/etc/k/c.pem": CLIENT.certificate, "/etc/k/c.key": CLIENT.key };
    const config = load(kubeconfig({ user: "{client-certificate: c.pem, client-key: c.key}" }), files);
    assert.equal(config.credentials().certificate, CLIENT.certificate);
  });

  it("uses an unnamed context if there is no current-context, as Typhoon's kubeconfig requires", () => {
    const config = load(unnamed("{token: t}"));
    assert.deepEqual([config.source, config.credentials().token], ["kubeconfig /etc/k/config", "t"]);
  });

  it("ignores unsupported fields that are empty", () => {
    const user = "{token: t, tokenFile: '', exec: null, as: '', as-groups: [], as-user-extra: {}}";
    assert.equal(load(kubeconfig({ user })).credentials().token, "t");
  });

  const rejected: [string, string, string, RegExp][] = [
    [
      "a non-breaking space",
      kubeconfig({ cluster: "\u00a0c" }),
      "Malformed",
      /contains a non-breaking space/,
    ],
    [
      "a missing file",
      "",
      "Unreadable",
      /cannot read kubeconfig \/etc\/k\/config: no such file; check --kubeconfig/,
    ],
    ["invalid YAML", "a: [", "Malformed", /\/etc\/k\/config: it is not YAML: .* in line/],
    ["a list", "- a", "Malformed", /not a mapping/],
    ["a missing current-context", "clusters: []", "Malformed", /no current-context/],
    ["a missing context", "current-context: x", "Malformed", /contexts has no entry named "x"/],
    ["a missing cluster", kubeconfig({ cluster: "gone" }), "Malformed", /clusters has no entry named "gone"/],
    [
      "a token that is a number",
      kubeconfig({ user: "{token: 12345}" }),
      "Malformed",
      /users\[u\] token is not a string/,
    ],
    [
      "exec",
      kubeconfig({ user: "{exec: {command: aws}}" }),
      "Unsupported",
      /users\[u\] has exec.*service account/,
    ],
    ["auth-provider", kubeconfig({ user: "{auth-provider: {name: oidc}}" }), "Unsupported", /auth-provider/],
    ["a password", kubeconfig({ user: "{username: a, password: b}" }), "Unsupported", /no passwords/],
    ["impersonation", kubeconfig({ user: "{token: t, as: admin}" }), "Unsupported", / as, which/],
    ["a proxy", kubeconfig({ ca: "proxy-url: http://p:3128" }), "Unsupported", /proxy-url/],
    [
      "certificate data that is not PEM",
      kubeconfig({ user: "{client-certificate-data: YQ==}" }),
      "Malformed",
      /not base64-encoded PEM/,
    ],
    [
      "a certificate without a key",
      kubeconfig({ user: `{client-certificate-data: ${base64(CLIENT.certificate)}}` }),
      "Malformed",
      /but no client-key/,
    ],
    [
      "a key of another certificate",
      kubeconfig({ user: pair(CLIENT.certificate, SERVER.key) }),
      "Malformed",
      /check the CA, client certificate and key/,
    ],
    [
      "a missing token file",
      kubeconfig({ user: "{tokenFile: gone}" }),
      "Unreadable",
      /token of kubeconfig .* \/etc\/k\/gone/,
    ],
    ["an address without a scheme", kubeconfig({ server: "10.0.0.1" }), "Malformed", /https:\/\/host:port/],
  ];
  for (const [name, text, code, message] of rejected) {
    it(`rejects ${name} with a helpful message`, () => {
      const files = new Map(text === "" ? [] : [["/etc/k/config", text]]);
      assertRejected({ kubeconfig: "/etc/k/config" }, hostWith({}, files), code, message);
    });
  }

  it("reveals no secret in errors or in the printed configuration", () => {
    const broken = `${kubeconfig({ user: "{token: hunter2" })}`;
    const error = assertRejected(
      { kubeconfig: "/etc/k/config" },
      hostWith({}, new Map([["/etc/k/config", broken]])),
      "Malformed",
      /YAML/,
    );
    assert.doesNotMatch(inspect(error, { depth: 10, showHidden: true }), /hunter2/);
    const config = load(kubeconfig({ user: "{token: hunter2}" }));
    assert.doesNotMatch(inspect(config, { depth: 10, showHidden: true }) + JSON.stringify(config), /hunter2/);
  });
});

describe("untrusted kubeconfig", () => {
  it("yields the same configuration as a local file", () => {
    const config = parseClusterConfig(kubeconfig(), "kubeconfig of Secret a/b");
    assert.match(config.source, /^kubeconfig of Secret a\/b, context /);
    assert.equal(config.credentials().ca, TEST_CA);
  });

  it("gets a renewed token in the user that it selects", () => {
    const renewed = withToken(`${unnamed("{<<: {token: old}}")}---\n`, "010");
    const tokenOf = (context?: string) => load(renewed, {}, { context }).credentials().token;
    assert.deepEqual([tokenOf(), tokenOf("tokens")], ["010", "abc"]);
  });

  const rejected = [
    ["a plugin from a merge key", kubeconfig({ user: "{token: t, <<: {exec: {command: aws}}}" }), /has exec/],
    ["a token file beside a token", kubeconfig({ user: "{token: t, tokenFile: /t}" }), /refers to a file/],
    ["a proxy", kubeconfig({ ca: "proxy-url: socks5://p" }), /has proxy-url/],
    ["impersonation", kubeconfig({ user: "{token: t, as-groups: [g]}" }), /has as-groups/],
    [
      "a credential plugin",
      kubeconfig({ user: "{exec: {command: aws}}" }),
      /has exec, which is not supported/,
    ],
    ["an auth provider", kubeconfig({ user: "{auth-provider: {name: oidc}}" }), /has auth-provider/],
    ["a token file", kubeconfig({ user: "{tokenFile: /run/token}" }), /refers to a file for its token/],
    [
      "a CA file",
      kubeconfig({ ca: "certificate-authority: /ca.pem" }),
      /a file for its certificate-authority/,
    ],
    ["a socket", kubeconfig({ server: "unix:///run/x.sock" }), /must have the form https:/],
  ] as const;
  for (const [what, text, message] of rejected) {
    it(`may not use ${what}`, () => {
      assert.throws(
        () => parseClusterConfig(text, "kubeconfig of Secret a/b"),
        (error) =>
          error instanceof ConfigError && message.test(error.message) && error.message.includes("Secret a/b"),
      );
    });
  }
});

function load(text: string, files: Record<string, string> = {}, flags: ConfigFlags = {}) {
  const all = new Map([["/etc/k/config", text], ...Object.entries(files)]);
  return loadClusterConfig({ kubeconfig: "/etc/k/config", ...flags }, hostWith({}, all));
}

function assertRejected(flags: ConfigFlags, host: ConfigHost, code: string, message: RegExp): ConfigError {
  let rejected: ConfigError | undefined;
  assert.throws(
    () => loadClusterConfig(flags, host),
    (error) => {
      assert.ok(error instanceof ConfigError, String(error));
      rejected = error;
      assert.equal(error.code, code);
      assert.match(error.message, message);
      return true;
    },
  );
  assert.ok(rejected);
  return rejected;
}

interface Parts {
  readonly user?: string;
  readonly ca?: string;
  readonly cluster?: string;
  readonly server?: string;
}

function kubeconfig(parts: Parts = {}): string {
  return `
apiVersion: v1
kind: Config
current-context: main
contexts:
- {name: main, context: {cluster: ${parts.cluster ?? "c"}, user: u, namespace: team}}
- {name: tokens, context: {cluster: d, user: t}}
clusters:
- name: c
  cluster:
    server: ${parts.server ?? "https://10.0.0.1:6443"}
    tls-server-name: kube.test
    ${parts.ca ?? `certificate-authority-data: ${base64(TEST_CA)}`}
- {name: d, cluster: {server: "https://10.0.0.2:6443", insecure-skip-tls-verify: true}}
users:
- {name: t, user: {token: abc}}
- name: u
  user: ${parts.user ?? pair(CLIENT.certificate, CLIENT.key)}
`;
}

function unnamed(user: string): string {
  return kubeconfig({ user }).replace("current-context: main\n", "").replace("name: main, ", "");
}

function pair(certificate: string, key: string): string {
  return `{client-certificate-data: ${base64(certificate)}, client-key-data: ${base64(key)}}`;
}

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

function podFiles(): Map<string, string> {
  return new Map([
    [`${ACCOUNT}/token`, "first\n"],
    [`${ACCOUNT}/ca.crt`, TEST_CA],
    [`${ACCOUNT}/namespace`, "kube-system"],
  ]);
}

function pod(env: Record<string, string> = POD_ENV): ConfigHost {
  return hostWith(env, podFiles());
}

function hostWith(env: Record<string, string>, files: Map<string, string>): ConfigHost {
  return {
    env,
    readFile(path) {
      const text = files.get(path);
      if (text === undefined) {
        throw Object.assign(new Error("ENOENT: no such file or directory, open"), { code: "ENOENT" });
      }
      return text;
    },
  };
}
