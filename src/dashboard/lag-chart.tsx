/** Lag over time. Where the lag was not known the line has a gap. */
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import {
  type HistoryRange,
  historyRanges,
  type LagChart,
  type LagSeries,
} from '../api/status/overview-types.ts';
import { atRiskWarningSeconds } from '../api/status/lags.ts';
import { secondsText } from '../base/quantities.ts';

/** The archive's line appears by itself above this. A standby lets the archive wait for up to a minute. */
const archiveShownSeconds = 60 + atRiskWarningSeconds;

const lines: readonly { series: LagSeries; label: string; dash?: number[] }[] = [
  { series: 'apply', label: 'Apply' },
  { series: 'flush', label: 'Flush', dash: [8, 4] },
  { series: 'transport', label: 'Transport', dash: [2, 4] },
  { series: 'archive', label: 'Archive' },
];

/** Read at each redraw, so that the chart follows the colour scheme. */
const colour = (name: string) => (): string => getComputedStyle(document.body).getPropertyValue(`--${name}`);

const archiveIndex = 1 + lines.findIndex(({ series }) => series === 'archive');

function optionsFor(width: number, height: number): uPlot.Options {
  const axis = {
    stroke: colour('muted'),
    grid: { stroke: colour('line'), width: 1 },
    ticks: { show: false },
  };
  const clock = (seconds: number, length: number): string =>
    new Date(seconds * 1_000).toISOString().slice(11, 11 + length);
  return {
    width,
    height,
    cursor: { y: false, drag: { x: false, y: false } },
    tzDate: seconds => uPlot.tzDate(new Date(seconds * 1_000), 'Etc/UTC'),
    // A lag that raises no warning stays low on the axis, so that it does not look like trouble.
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(atRiskWarningSeconds, (max ?? 0) * 1.1)] } },
    axes: [
      {
        ...axis,
        size: 30,
        space: 90,
        values: (_plot, ticks, _axis, _space, step) => ticks.map(tick => clock(tick, step < 60 ? 8 : 5)),
      },
      {
        ...axis,
        size: 64,
        space: 45,
        values: (_plot, ticks) => ticks.map(tick => (tick === 0 ? '0' : secondsText(tick))),
      },
    ],
    series: [
      { label: 'UTC', value: (_plot, seconds: number | null) => (seconds === null ? '' : clock(seconds, 8)) },
      ...lines.map(({ series, label, dash = [] }) => ({
        label,
        dash,
        stroke: colour(series),
        width: 2,
        points: { show: false },
        value: (_plot: uPlot, seconds: number | null) => (seconds === null ? '' : secondsText(seconds)),
      })),
    ],
  };
}

const rangeText: Readonly<Record<HistoryRange, string>> = {
  '5m': '5 min',
  '1h': '1 hour',
  '24h': '24 hours',
};

export function LagCard(props: {
  title: string;
  lag: LagChart | null;
  range: HistoryRange;
  onRange: (range: HistoryRange) => void;
  height?: number;
}): JSX.Element {
  const { title, lag, range, onRange, height = 260 } = props;
  return (
    <section class="card">
      <div class="title">
        <h2>{title}</h2>
        <div class="segments">
          {historyRanges.map(each => (
            <button type="button" key={each} aria-pressed={each === range} onClick={() => onRange(each)}>
              {rangeText[each]}
            </button>
          ))}
        </div>
      </div>
      {lag !== null && <LagPlot lag={lag} height={height} />}
    </section>
  );
}

function LagPlot({ lag, height }: { lag: LagChart; height: number }): JSX.Element {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  useEffect(() => {
    const element = container.current;
    if (element === null) return;
    const created = new uPlot(optionsFor(element.clientWidth, height), [[]], element);
    plot.current = created;
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, []);
  useEffect(() => {
    const times = lag.series.apply.map((_, index) => (lag.startTime + index * lag.stepMs) / 1_000);
    plot.current?.setData([times, ...lines.map(({ series }) => [...lag.series[series]])]);
  }, [lag]);
  const { flush, archive } = lag.series;
  const showsArchive =
    flush.every(each => each === null) || archive.some(each => (each ?? 0) > archiveShownSeconds);
  useEffect(() => plot.current?.setSeries(archiveIndex, { show: showsArchive }), [showsArchive]);
  return <div ref={container} class="chart" role="img" aria-label="Lag over time" />;
}
