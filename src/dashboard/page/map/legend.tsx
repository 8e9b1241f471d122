/** Explains the icons and lines of the map. */
import { ICONS, type IconName } from "./icons.ts";

const ICON_ENTRIES: readonly (readonly [IconName, colour: string, text: string])[] = [
  ["gateway", "accent", "Leader"],
  ["standby", "accent", "Standby"],
  ["node", "unknown", "Follower"],
  ["peer", "peer", "Peer"],
  ["fault", "error", "Fault"],
];

type Line = readonly [colour: string, dashes: string, text: string];

const TUNNEL_LINES: readonly Line[] = [
  ["ok", "", "Active"],
  ["border-strong", "7 5", "Idle"],
  ["border-strong", "1 5", "No handshake or unknown"],
  ["error", "9 4 1 4", "Stale"],
  ["error", "4 5", "Broken or missing"],
];

const PATH_LINES: readonly Line[] = [
  ["accent", "", "Encrypted hop"],
  ["accent", "2 4", "Unencrypted hop"],
  ["error", "4 5", "Broken"],
];

const FORECAST_LINES: readonly Line[] = [
  ["accent", "", "After the failure"],
  ["warning", "9 5", "At risk"],
  ["error", "4 5", "Lost or broken"],
];

/** While a path or a forecast is shown, its lines replace those of the faded tunnels. */
export function Legend({ shows }: { readonly shows: "tunnels" | "path" | "forecast" }) {
  const lines = { tunnels: TUNNEL_LINES, path: PATH_LINES, forecast: FORECAST_LINES }[shows];
  return (
    <ul class="mesh-map-legend" aria-label="Legend">
      {ICON_ENTRIES.map(([icon, colour, text]) => (
        <li key={text}>
          <svg width="14" height="14" viewBox="0 0 16 16" aria-hidden="true">
            <path d={ICONS[icon]} stroke={`var(--${colour})`} stroke-width="1.5" />
          </svg>
          {text}
        </li>
      ))}
      {lines.map(([colour, dashes, text]) => (
        <li key={text}>
          <svg width="24" height="14" aria-hidden="true">
            <path d="M1 7h22" stroke={`var(--${colour})`} stroke-width="2" stroke-dasharray={dashes} />
          </svg>
          {text}
        </li>
      ))}
    </ul>
  );
}
