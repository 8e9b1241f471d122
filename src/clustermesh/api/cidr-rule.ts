/** The CEL rule with which the ClusterMesh CRD validates CIDRs. */
import type { ValidationRule } from "../../kube/index.ts";

const BYTE = "(25[0-5]|(2[0-4]|1[0-9]|[1-9]?)[0-9])";
const V4 = `^(${BYTE}[.]){3}${BYTE}/(3[0-2]|[12]?[0-9])$`;

/** At most eight groups. */
const GROUPS = "([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,7})?";
const LENGTH = "(12[0-8]|1[01][0-9]|[1-9]?[0-9])";

/** Groups around at most one `::`. */
const V6 = `^${GROUPS}(::${GROUPS})?/${LENGTH}$`;
/** An address has eight groups exactly if it has no `::`. */
const EIGHT_GROUPS = "([^:/]+:+){7}[^:/]";

/** IPv6 with an embedded IPv4 address is rare and checked only loosely. The controller validates it. */
const MIXED = `^[0-9a-fA-F:]+:[0-9]+([.][0-9]+){3}/${LENGTH}$`;

const V6_RULE = `self.matches('${V6}') && self.contains('::') != self.matches('${EIGHT_GROUPS}')`;

/**
 * Accepts everything that `parsePrefix` accepts, including host bits. The only invalid strings that it
 * accepts contain both colons and dots.
 *
 * CEL's `isCIDR` needs Kubernetes 1.31, and this CRD must install on 1.28. A single pattern for IPv6 would
 * cost three times the API server's budget for 8,192 networks. Checking the `::` and the number of groups
 * separately costs two thirds of it, as estimated by Kubernetes 1.28.15.
 */
export const CIDR_RULE: ValidationRule = {
  rule: `!self.contains(':') ? self.matches('${V4}') : self.contains('.') ? self.matches('${MIXED}') : ${V6_RULE}`,
  message: "must be a CIDR, such as 10.0.0.0/16 or fd00::/48",
};

/** Six full groups, an embedded IPv4 address and a three-digit prefix length. */
export const MAX_CIDR_LENGTH = 49;
