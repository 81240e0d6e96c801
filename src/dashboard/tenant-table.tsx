/** The tenants, worst first. The server selects rows, so page and response size do not grow with tenants. */
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Overview, TenantSummary } from '../api/status/overview-types.ts';
import { type Question, questions, questionText } from '../api/status/survival-types.ts';
import { ageText, bytesText, secondsText } from '../base/quantities.ts';
import { tenantText } from '../client/event-text.ts';
import { VerdictMark } from './answers.tsx';
import { api, pageRows, useLoaded, useParameter } from './live.ts';
import {
  Advice,
  dataAtRisk,
  ErrorNotice,
  LagValue,
  Named,
  type PageProps,
  RoleBadge,
  sentence,
  Sparkline,
  Table,
} from './widgets.tsx';

/** Few enough that the rest of the page stays near. */
const firstRows = 8;
const rowsMax = 500;

interface TableProps extends PageProps {
  /** Only the tenants that may not survive this are listed. */
  readonly lacking: Question | undefined;
  readonly onListAll: () => void;
  /** The buttons beside the search. */
  readonly children: ComponentChildren;
}

export function TenantTable({ overview, isStale, lacking, onListAll, children }: TableProps): JSX.Element {
  const [search, setSearch] = useParameter('search');
  const [limit, setLimit] = useState(firstRows);
  const isSelected = search !== '' || limit > pageRows || lacking !== undefined;
  const { value, error } = useLoaded(
    async () => (isSelected ? api.overview({ search, limit, lacking }) : null),
    isSelected ? JSON.stringify([search, limit, lacking, overview.time]) : '',
  );
  const { tenants: listed, counts, causes } = (isSelected ? value : null) ?? overview;
  const tenants = listed.slice(0, limit);
  const left = counts.matching - tenants.length;
  return (
    <section class="card tenants" id="tenants">
      <div class="title">
        <h2>
          Tenants <span class="muted">{overview.counts.all}</span>
        </h2>
        {children}
        <input
          type="search"
          placeholder="Search"
          aria-label="Search tenants"
          maxLength={64}
          value={search}
          onInput={event => setSearch(event.currentTarget.value)}
        />
      </div>
      {lacking !== undefined && (
        <p>
          Only those that may not survive {questionText[lacking]}.{' '}
          <button type="button" class="link" onClick={onListAll}>
            List all
          </button>
        </p>
      )}
      {error !== null && !isStale && <ErrorNotice error={error} />}
      <Table
        columns={{
          Tenant: 'grow',
          Role: 'wide',
          'Survives server loss': 'question',
          'Survives site loss': 'question',
          'Survives a DELETE': 'question',
          'Data at risk': 'number wide',
          'Last 5 minutes': 'wide',
          'Last backup': 'wide',
          Size: 'number wide',
        }}
      >
        {tenants.map(tenant => (
          <Row key={tenant.name} tenant={tenant} causes={causes} isStale={isStale || error !== null} />
        ))}
      </Table>
      {counts.all === 0 && (
        <p class="muted">
          <Advice text="Create one with obstandby tenant create NAME, or obstandby standby create NAME." />
        </p>
      )}
      {search !== '' && counts.matching === 0 && <p class="muted">No tenant matches “{search}”.</p>}
      {left > 0 &&
        (limit < rowsMax ? (
          <button type="button" onClick={() => setLimit(Math.min(rowsMax, Math.max(pageRows, limit * 2)))}>
            Show more ({left} left)
          </button>
        ) : (
          <p class="muted">Search to find the other {left}.</p>
        ))}
    </section>
  );
}

/** A row does not repeat a banner, and only has the mark of its cause. */
function Row(props: { tenant: TenantSummary; causes: Overview['causes']; isStale: boolean }): JSX.Element {
  const { tenant, causes, isStale } = props;
  const {
    name,
    role,
    health,
    problem,
    summary,
    cause,
    isPassing,
    survival,
    backupAgeSeconds,
    databaseBytes,
    trend,
  } = tenant;
  const mark = isStale ? undefined : isPassing ? 'busy' : causes?.[cause ?? -1]?.severity;
  return (
    <tr>
      <th class="grow">
        <a href={`#/tenants/${name}`} class={mark && `status ${mark}`}>
          {tenantText(name)}
        </a>
        {problem !== null && !isStale && mark === undefined && (
          <small class={`status symptom ${health}`}>
            <Named text={sentence(summary ?? problem)} />
          </small>
        )}
      </th>
      <td class="wide">
        <RoleBadge role={role} />
      </td>
      {questions.map(question => (
        <td key={question} title={isStale ? undefined : survival[question].reason}>
          <VerdictMark verdict={isStale ? 'unknown' : survival[question].verdict} />
        </td>
      ))}
      <td class="number wide">
        <LagValue {...dataAtRisk(tenant)} isStale={isStale} />
      </td>
      <td class="wide">
        <Sparkline values={trend} steps={trend.length} topMin={5} text={secondsText} />
      </td>
      <td class="wide">
        {backupAgeSeconds === null ? <span class="muted">–</span> : ageText(backupAgeSeconds)}
      </td>
      <td class="number wide">
        {databaseBytes === null ? <span class="muted">–</span> : bytesText(databaseBytes)}
      </td>
    </tr>
  );
}
