/** Broken paths and the findings of `kgctl doctor`, each with its cause and fix. */
import type { Finding, Unchecked } from "../../../status/doctor/index.ts";
import type { ReportedPath } from "../../../status/index.ts";
import { numberText } from "../format.ts";
import { usePage } from "../hooks.ts";
import { groupBy, type MeshIndex, objectEnd } from "../mesh-index.ts";
import type { Selection } from "../selection.ts";
import {
  Ago,
  Badge,
  CappedList,
  Inline,
  Link,
  Message,
  Muted,
  NodeLinks,
  ReadingNotice,
  Section,
} from "../widgets.tsx";

/** Without a selection, all of them. */
export function BrokenPaths({ index, selection }: { index: MeshIndex; selection?: Selection }) {
  const { brokenPaths } = index.status;
  const paths = selection ? index.brokenPathsOf(selection) : (brokenPaths ?? []);
  if (selection && paths.length === 0) return null;
  return (
    <Section title="Broken paths" aside={paths.length > 0 && numberText(paths.length)}>
      {paths.length === 0 && (
        <p class="muted">
          {brokenPaths ? "No agent reports one." : "Unknown: no agent has reported path checks."}
        </p>
      )}
      <BrokenPathList paths={paths} />
    </Section>
  );
}

/** Agents that report the same thing share an entry. */
export function BrokenPathList({ paths }: { paths: readonly ReportedPath[] }) {
  const keyOf = ({ message, fix }: ReportedPath) => message + fix;
  return (
    <CappedList class="cards" items={[...groupBy(paths, keyOf).values()]} keyOf={([first]) => keyOf(first)}>
      {(group) => {
        const [{ kind, cause, to, message, fix }] = group;
        return (
          <>
            <div class="row">
              <Badge tone="error">{cause}</Badge>
              <Muted>
                {kind}, failed{" "}
                <Ago time={group.reduce((first, { since }) => Math.min(first, since), Infinity)} />
              </Muted>
            </div>
            <p>
              <NodeLinks names={[...new Set(group.map(({ from }) => from))]} /> → <Link to={to} />
            </p>
            <Explanation cause={message} fix={fix} />
          </>
        );
      }}
    </CappedList>
  );
}

function Explanation({ cause, fix }: { cause: string; fix: string }) {
  return (
    <>
      <p>
        <Message text={cause} />
      </p>
      <p class="fix">
        <strong>Fix:</strong> <Message text={fix} />
      </p>
    </>
  );
}

/** Without a selection, the whole report. */
export function Findings({ index, selection }: { index: MeshIndex | undefined; selection?: Selection }) {
  const reading = usePage().stream.sections.doctor;
  const report = reading?.value;
  let { findings = [], unchecked = [] } = report ?? {};
  if (index && selection) {
    findings = index.findingsOf(selection, findings);
    unchecked = index.uncheckedOf(selection, unchecked);
  }
  return (
    <Section
      title="Doctor findings"
      aside={
        report && (
          <>
            checked <Ago time={reading.readAt} />
          </>
        )
      }
    >
      <ReadingNotice reading={reading} of="the doctor's report" />
      {report && findings.length === 0 && (
        <p class="muted">{unchecked.length > 0 ? "None, but some checks did not run." : "None."}</p>
      )}
      <CappedList
        class="cards"
        items={[...findings, ...unchecked]}
        keyOf={(item) =>
          JSON.stringify(
            "code" in item ? [item.code, item.objects[0], item.cause] : [item.checks, item.reason],
          )
        }
      >
        {(item) =>
          "code" in item ? <FindingCard index={index} finding={item} /> : <UncheckedCard unchecked={item} />
        }
      </CappedList>
    </Section>
  );
}

function FindingCard({ index, finding }: { index: MeshIndex | undefined; finding: Finding<string> }) {
  const { severity, code, objects, cause, fix } = finding;
  return (
    <>
      <div class="row">
        <Badge tone={severity}>{code}</Badge>
        <Muted>{severity}</Muted>
      </div>
      {objects.length > 0 && (
        <p>
          <Inline items={objects} limit={5}>
            {(object) => {
              const end = objectEnd(object);
              return end && index?.has(end) ? (
                <Link to={end} />
              ) : (
                <bdi>{`${object.kind} ${object.name}`}</bdi>
              );
            }}
          </Inline>
        </p>
      )}
      <Explanation cause={cause} fix={fix} />
    </>
  );
}

function UncheckedCard({ unchecked: { checks, nodes, reason } }: { unchecked: Unchecked }) {
  return (
    <>
      <div class="row">
        <Badge tone="unknown">not checked</Badge>
        <Muted>{checks.join(", ")}</Muted>
      </div>
      {nodes.length > 0 && (
        <p>
          <NodeLinks names={nodes} />
        </p>
      )}
      <p>
        <Message text={reason} />
      </p>
    </>
  );
}
