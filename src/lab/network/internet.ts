/** Addresses that are the internet's own, in every lab. */

/** The internet's own address, gateway of all who have a public one. From TEST-NET-1 (RFC 5737). */
export const INTERNET_ADDRESS = "192.0.2.1";

/** Where all hosts ask for names; there is a server once a lab needs one (`Lab.nameServer`). From TEST-NET-1 too. */
export const NAME_SERVER_ADDRESS = "192.0.2.53";

/** The next hop of all who have a public IPv6 address, on every link of a router: hosts find no neighbour by an address of another link. */
export const GATEWAY6 = "fe80::1";

/** A place's router on its uplink: the next hop to the public IPv6 addresses of hosts behind it. */
export const ROUTER6 = "fe80::2";
