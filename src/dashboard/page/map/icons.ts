/** The outlines of the icons, as SVG paths on a 16 by 16 grid. The map and its legend share them. */
export const ICONS = {
  gateway: "M8 1.5 13.5 3.5V8c0 3-2.3 5.3-5.5 6.5C4.8 13.3 2.5 11 2.5 8V3.5ZM5.5 8l1.8 1.8L10.5 6.3",
  standby: "M8 1.5 13.5 3.5V8c0 3-2.3 5.3-5.5 6.5C4.8 13.3 2.5 11 2.5 8V3.5ZM6.5 6v3.5M9.5 6v3.5",
  node: "M2.5 2.5h11V7h-11ZM2.5 9h11v4.5h-11ZM5 4.75h.1M5 11.25h.1",
  peer: "M3 3.5h10V10.5H3ZM1.5 13h13",
  cluster: "M8 1.5l5.6 3.25v6.5L8 14.5l-5.6-3.25v-6.5ZM2.4 4.75 8 8l5.6-3.25M8 8v6.5",
  location: "M8 14.5C5 11.5 3.2 9 3.2 6.4a4.8 4.8 0 0 1 9.6 0c0 2.6-1.8 5.1-4.8 8.1ZM8 5a1.5 1.5 0 1 0 .01 0",
  group: "M8 2l6 3-6 3-6-3ZM2 8l6 3 6-3M2 11l6 3 6-3",
  fault: "M8 2l6.5 11.5h-13ZM8 6.5v3M8 11.5v.1",
  failed: "M4 4l8 8M12 4l-8 8",
  excluded: "M8 2a6 6 0 1 0 .01 0M3.8 3.8l8.4 8.4",
  unknown: "M5.5 5.7a2.5 2.5 0 1 1 3.7 2.2C8.4 8.4 8 8.8 8 9.8M8 12.5v.1",
  stale: "M8 2a6 6 0 1 0 .01 0M8 5v3.2l2 1.3",
} as const;

export type IconName = keyof typeof ICONS;
