/**
 * What a network looks like, as a rule of the ClusterMesh definition. Kubernetes has `isCIDR` for this, but not before 1.31, and a definition that uses it
 * is refused by every older server; ours has to be taken from 1.28 on. One expression for all forms of IPv6 would cost three times what a server
 * grants for 8,192 networks, so gaps and groups are looked at one after the other: two thirds of it, by the validation of Kubernetes 1.28.15.
 */
import type { ValidationRule } from "../../kube/index.ts";

const BYTE = "(25[0-5]|(2[0-4]|1[0-9]|[1-9]?)[0-9])";
const V4 = `^(${BYTE}[.]){3}${BYTE}/(3[0-2]|[12]?[0-9])$`;

/** No more than eight. */
const GROUPS = "([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,7})?";
const LENGTH = "(12[0-8]|1[01][0-9]|[1-9]?[0-9])";

/** Groups around at most one gap. */
const V6 = `^${GROUPS}(::${GROUPS})?/${LENGTH}$`;
/** Without a gap there are eight groups, with one there are fewer. */
const EIGHT_GROUPS = "([^:/]+:+){7}[^:/]";

/** The rare form that ends like an IPv4 address is not looked at closely: the controller does it. */
const MIXED = `^[0-9a-fA-F:]+:[0-9]+([.][0-9]+){3}/${LENGTH}$`;

const V6_RULE = `self.matches('${V6}') && self.contains('::') != self.matches('${EIGHT_GROUPS}')`;

/**
 * Takes each text that `parsePrefix` takes, host bits included, and of those that it does not take only some with both colons and dots.
 */
export const NETWORK_RULE: ValidationRule = {
  rule: `!self.contains(':') ? self.matches('${V4}') : self.contains('.') ? self.matches('${MIXED}') : ${V6_RULE}`,
  message: "must be a network as address/length, like 10.0.0.0/16 or fd00::/48",
};

/** Of the longest: eight full groups, the last two as an IPv4 address, and a length of three digits. */
export const LONGEST_NETWORK = 49;
