// The lab: runs experiments on simulated and real networks from one file, and writes the tables and
// plots that a paper needs.

export { type CometProgress, evaluateComet } from './comet/evaluation.ts'
export { isSeries } from './crawl/series/history.ts'
export { describeCrawl, type SeriesSummary, summaryRows } from './crawl/series/report.ts'
export { crawlSeries, reportSeries } from './crawl/series/run.ts'
export { type Crawled, crawlNetwork, reportInterrupted, walkKadDht } from './crawl/study.ts'
export type { Walker } from './crawl/walker.ts'
export { LabError } from './errors.ts'
export { originOf } from './experiment/expectations.ts'
export { type Experiment, ExperimentError, readExperiment } from './experiment/read.ts'
export type { RunningNetwork } from './objects/network.ts'
export { type Listed, listExperiments } from './results/catalogue.ts'
export { type Comparison, compareFolders } from './results/compare.ts'
export { runExperiment } from './results/folder.ts'
export { intervalOf, metricFault, shown, shownDifference } from './results/metrics.ts'
export type { Progress } from './results/progress.ts'
export type { Estimate } from './results/statistics.ts'
export {
  columnsOf,
  estimateOf,
  type Study,
  seedsAdvice,
  type Verdict,
  verdictsOf
} from './results/summary.ts'
export { notesOf, shortfallOf, type Warning, warningsOf } from './results/warnings.ts'
export { explainLookup, traceOf } from './results/why.ts'
