/** kubectl's `oidc` auth-provider: an ID token that is renewed with a refresh token and saved in the kubeconfig. */
import { closeSync, ftruncateSync, openSync, rmSync, writeFileSync } from "node:fs";
import { escape as percentEncode } from "node:querystring";
import { fileErrorReason, Semaphore, sleep, systemClock } from "../../runtime/index.ts";
import { readBody } from "../client/body.ts";
import { Transport } from "../client/transport.ts";
import { type ClusterConfig, type ConfigHost, CredentialFile } from "../config/cluster-config.ts";
import { withUserFields } from "../config/kubeconfig.ts";
import { tokenLifetime } from "../config/lifetime.ts";
import { readKubeconfig, Section } from "../config/section.ts";
import { ConfigError, KubeError } from "../errors.ts";
import { type Fields, fieldsOf } from "../json.ts";
import { basicAuthorization } from "./headers.ts";
import { proxySelector } from "./proxy-rules.ts";
import { systemRoots } from "./system-roots.ts";

/** A token is renewed this long before it expires, so that it is still valid when it arrives. */
const EXPIRY_MARGIN_SECONDS = 10;

const MAX_RESPONSE_BYTES = 1024 * 1024;
const MAX_REDIRECTS = 10;

/** kubectl holds the lock only while it writes. */
const LOCK_ATTEMPTS = 20;
const LOCK_RETRY_MS = 100;

/** A refresh token may be valid only once, and several contexts may share it. */
const renewals = new Semaphore(1);

/** @throws ConfigError */
export function oidcAuthentication(
  provider: Section,
  userName: string,
  config: ClusterConfig,
  host: ConfigHost,
): Pick<ClusterConfig, "credentials" | "refresh" | "isSelfRenewing"> {
  const path = provider.origin.file?.path ?? "";
  let settings = oidcSettings(provider);

  async function renew(): Promise<void> {
    if (isValid(settings)) return;
    if (settings.string("refresh-token") === undefined)
      throw settings.error("Unreadable", "has no valid id-token and no refresh-token", "log in again");
    // kubectl may have renewed the tokens meanwhile. This also shows that new ones can be saved.
    const saved = await withLock(path, () => providerOf(readKubeconfig(path, host)));
    if (saved !== undefined && isSameLogin(oidcSettings(saved), settings)) settings = oidcSettings(saved);
    if (isValid(settings)) return;
    const fields = { ...settings.fields, ...(await requestTokens(settings, host)) };
    settings = new Section(settings.origin, settings.where, fields);
    await withLock(path, (descriptor) => {
      const file = readKubeconfig(path, host);
      const current = providerOf(file);
      if (current === undefined || !isSameLogin(oidcSettings(current), settings)) return;
      const text = withUserFields(file, userName, { "auth-provider": { name: "oidc", config: fields } });
      // Writing in place keeps the file's owner and mode, also under sudo, and links to it.
      writeFileSync(descriptor, text);
      ftruncateSync(descriptor, Buffer.byteLength(text));
    });
  }

  const providerOf = (file: Section) => file.entry("user", userName)?.section("auth-provider");
  return {
    isSelfRenewing: settings.string("refresh-token") !== undefined,
    credentials: () => ({ ...config.credentials(), token: settings.string("id-token") }),
    refresh: async () => (isValid(settings) ? undefined : renewals.run(renew)),
  };
}

function oidcSettings(provider: Section): Section {
  const name = provider.string("name");
  if (name !== "oidc") {
    const advice = "use an exec plugin, such as gke-gcloud-auth-plugin or kubelogin";
    throw provider.error("Unsupported", `is ${name ?? "unnamed"}, but kubectl has only oidc`, advice);
  }
  const settings = provider.section("config");
  if (settings?.string("idp-issuer-url") === undefined || settings.string("client-id") === undefined)
    throw provider.malformed("needs idp-issuer-url and client-id in its config");
  return settings;
}

function isValid(settings: Section): boolean {
  const { expiresAt = 0 } = tokenLifetime(settings.string("id-token") ?? "");
  return Date.now() / 1_000 + EXPIRY_MARGIN_SECONDS < expiresAt;
}

function isSameLogin(a: Section, b: Section): boolean {
  return ["idp-issuer-url", "client-id"].every((field) => a.string(field) === b.string(field));
}

/** Runs `action` with the kubeconfig open for writing, while holding the lock file that kubectl uses. */
async function withLock<T>(path: string, action: (descriptor: number) => T): Promise<T> {
  const lock = `${path}.lock`;
  const failure = (reason: string) =>
    new ConfigError("Unreadable", `cannot save new OIDC tokens in kubeconfig ${path}: ${reason}`);
  for (let attempt = 1; ; attempt++) {
    try {
      writeFileSync(lock, "", { flag: "wx" });
      break;
    } catch (error) {
      if (fieldsOf(error).code !== "EEXIST") throw failure(`${lock}: ${fileErrorReason(error)}`);
      if (attempt === LOCK_ATTEMPTS) throw failure(`it is locked; remove ${lock} if no kubectl is running`);
      await sleep(systemClock, LOCK_RETRY_MS);
    }
  }
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r+");
    return action(descriptor);
  } catch (error) {
    throw error instanceof ConfigError ? error : failure(fileErrorReason(error));
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
    rmSync(lock, { force: true });
  }
}

/** Finds the token endpoint (OpenID Connect Discovery 1.0) and refreshes there (RFC 6749, section 6). */
async function requestTokens(settings: Section, host: ConfigHost): Promise<Fields> {
  const [issuer = "", id = "", secret = "", refreshToken = ""] = [
    "idp-issuer-url",
    "client-id",
    "client-secret",
    "refresh-token",
  ].map((field) => settings.string(field));
  const failure = (reason: string, advice: string) =>
    new ConfigError(
      "Unreadable",
      `cannot renew the OIDC token of ${settings.origin.name} at ${issuer}: ${reason}; ${advice}`,
    );
  const ca = providerCa(settings, host);
  const request = (url: unknown, form?: Form) =>
    requestJson(String(url), ca, host, form).catch((error) => {
      if (!(error instanceof KubeError) || error instanceof ConfigError) throw error;
      throw failure(
        `the request failed (${error.code})`,
        "check idp-issuer-url, idp-certificate-authority and the proxy",
      );
    });

  const discovery = await request(`${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`);
  const endpoint = discovery.fields.token_endpoint;
  if (discovery.status !== 200 || typeof endpoint !== "string")
    throw failure(`it names no token endpoint (status ${discovery.status})`, "check idp-issuer-url");

  // Providers take the client's credentials either in a header or in the form, so both are tried.
  const fields = { grant_type: "refresh_token", refresh_token: refreshToken };
  const authorization = basicAuthorization(percentEncode(id), percentEncode(secret));
  let response = await request(endpoint, { fields, authorization });
  if (response.status !== 200 || response.fields.error !== undefined) {
    const client = { client_id: id, ...(secret === "" ? {} : { client_secret: secret }) };
    response = await request(endpoint, { fields: { ...client, ...fields } });
  }
  const { id_token: idToken, refresh_token: next, error } = response.fields;
  if (response.status === 200 && typeof idToken === "string")
    return { "id-token": idToken, "refresh-token": typeof next === "string" && next ? next : refreshToken };
  // The error's description is left out, because some providers quote the token in it.
  const code = typeof error === "string" && /^\w{1,40}$/.test(error) ? error : `status ${response.status}`;
  throw failure(`it returned no ID token (${code})`, "log in again");
}

/** Unlike every other path in a kubeconfig, kubectl resolves this one against the working directory. */
function providerCa(settings: Section, host: ConfigHost): string | undefined {
  const path = settings.string("idp-certificate-authority");
  const inline = settings.inlinePem("idp-certificate-authority-data");
  return inline ?? (path && new CredentialFile(path, "idp-certificate-authority", host).read());
}

interface Form {
  readonly fields: Record<string, string>;
  readonly authorization?: string;
}

/** Posts the form if there is one. Otherwise it follows redirects. */
async function requestJson(
  address: string,
  ca: string | undefined,
  host: ConfigHost,
  form: Form | undefined,
  redirects = 0,
): Promise<{ status: number; fields: Fields }> {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol)) return { status: 0, fields: {} };
  const config: ClusterConfig = {
    server: url.origin,
    source: "the OIDC provider",
    credentials: () => ({ ca }),
    headers: () => (form?.authorization === undefined ? {} : { authorization: form.authorization }),
    proxyFor: proxySelector(host.env),
    systemRoots: () => systemRoots(host.env),
  };
  const transport = new Transport(config, { userAgent: "kgctl", clock: systemClock });
  const action = "renew the OIDC token";
  try {
    const { status, body } = await transport.open({
      action,
      method: form === undefined ? "GET" : "POST",
      path: `${url.pathname}${url.search}`,
      body: form && new URLSearchParams(form.fields).toString(),
      contentType: "application/x-www-form-urlencoded",
    });
    const bytes = await readBody(body, { action, maxBytes: MAX_RESPONSE_BYTES, clock: systemClock });
    const { location } = body.headers;
    const isRedirect =
      status >= 300 && status < 400 && location !== undefined && URL.canParse(location, address);
    if (isRedirect && form === undefined && redirects < MAX_REDIRECTS)
      return await requestJson(new URL(location, url).href, ca, host, form, redirects + 1);
    return { status, fields: parseObject(bytes.toString("utf8")) };
  } finally {
    transport.close();
  }
}

function parseObject(text: string): Fields {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return {};
  }
}
