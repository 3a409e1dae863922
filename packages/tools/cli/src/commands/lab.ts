// halley lab: runs experiments with distributed hash tables, and works with their results. The lab
// is loaded only here.
import { stat } from 'node:fs/promises'
import { basename, extname, join } from 'node:path'
import {
  CliError,
  type Command,
  columns,
  integerArgument,
  isStream,
  joinPresent,
  type NodesOptions,
  plural,
  printableLine,
  readText,
  stopRequest,
  type Terminal
} from '@halley/cli-kit'
import type * as Lab from '@halley/lab'
import { CommanderError, Option } from 'commander'
import { addLabInit } from './init.ts'
import { addCrawl } from './lab-crawl.ts'
import { runningNetwork } from './lab-network.ts'
import { addLabWatch } from './lab-watch.ts'

interface JsonOption {
  readonly json?: boolean
}

interface RunCommand extends NodesOptions {
  readonly on: 'sim' | 'local' | 'network'
  readonly out?: string
  readonly replace?: boolean
  readonly threads?: number
}

interface CometCommand extends Pick<RunCommand, 'out' | 'replace' | 'threads' | 'json'> {
  readonly latencies?: string
  readonly quick?: boolean
}

export function addLab(program: Command, terminal: Terminal): void {
  const lab = program
    .command('lab')
    .description(
      'Run experiments on distributed hash tables, and produce tables and plots for papers.'
    )
  for (const add of [
    addLabInit,
    addRun,
    addComet,
    addList,
    addCompare,
    addWhy,
    addCrawl,
    addLabWatch
  ])
    add(lab, terminal)
}

function addRun(lab: Command, terminal: Terminal): void {
  const command = lab
    .command('run')
    .description(
      'Run an experiment and write its results to a folder. If you interrupt it, run the same command again to resume.'
    )
    .argument(
      '[experiment]',
      'path of the experiment’s YAML file, or the name of a bundled experiment'
    )
    .addOption(
      new Option(
        '--on <place>',
        'choose where the experiment runs: "sim" simulates it in virtual time, "local" starts up to 300 real nodes on this machine, and "network" puts measuring objects into the running network that --node names'
      )
        .choices(['sim', 'local', 'network'])
        .default('sim')
    )
    .option(
      '--out <folder>',
      'write the results to this folder (default: the experiment’s name followed by -results, -local-results or -network-results)'
    )
    .option('--replace', 'discard any results in the output folder and measure again')
    .integer(
      '--threads <count>',
      'run this many simulations in parallel',
      [1, 256],
      'the number of cores'
    )
    .withNodes()
    .examples(
      'halley lab run experiment.yaml',
      'halley lab run experiment.yaml --out first',
      'halley lab run reach.yaml --on network --node http://127.0.0.1:7070'
    )
    .action(async (typed: string | undefined) => {
      if (typed === undefined)
        return command.error(
          "error: name an experiment: your own file, or one of those that 'halley lab list' shows, such as 'halley lab run rfm19.1'"
        )
      await runLab(command, typed, terminal)
    })
}

function addComet(lab: Command, terminal: Terminal): void {
  lab
    .command('comet')
    .description(
      'Reproduce the evaluation of the Comet paper with real objects. The report plots the paper’s four figures next to the published numbers.'
    )
    .option(
      '--out <folder>',
      'write the results to this folder (default: comet-evaluation, or comet-quick with --quick)'
    )
    .option(
      '--latencies <file>',
      'read the round-trip times for the tracker experiment from this file, which has the format of latency.file (default: two generated models)'
    )
    .option('--quick', 'run a small trial; its numbers are not comparable with the paper’s')
    .option('--replace', 'discard any results in the output folder and measure again')
    .integer(
      '--threads <count>',
      'run this many simulations in parallel',
      [1, 256],
      'the number of cores'
    )
    .withJson()
    .examples('halley lab comet', 'halley lab comet --quick')
    .action(async ({ out, json, quick = false, replace = false, ...options }: CometCommand) => {
      const { evaluateComet } = await import('@halley/lab')
      const folder = out ?? (quick ? 'comet-quick' : 'comet-evaluation')
      const progress: Lab.CometProgress = (part, share) =>
        terminal.status?.(`${bar(share)}  ${part}`)
      const { title, table, warnings, results } = await interruptible((signal) =>
        evaluateComet({ ...options, folder, quick, replace, signal, progress })
      ).finally(() => terminal.status?.(''))
      const lines = [title, columns(table), ...ending(warnings, folder)]
      terminal.out(json ? JSON.stringify({ folder, quick, results, warnings }) : lines.join('\n'))
    })
}

function addList(lab: Command, terminal: Terminal): void {
  const command = lab
    .command('list')
    .description(
      'List the bundled experiments and show which published results they reproduce. Name an experiment to print its file, which you can use as a template.'
    )
    .argument('[name]', 'print the file of this experiment')
    .withJson()
    .examples('halley lab list', 'halley lab list rfm19.1 > experiment.yaml')
    .action(async (name: string | undefined, { json }: JsonOption) => {
      const all = await (await import('@halley/lab')).listExperiments()
      if (name === undefined)
        return terminal.out(
          json ? JSON.stringify(all.map(listedAsJson)) : all.map(showListed).join('\n')
        )
      const found = all.find((one) => one.name === name)
      if (found === undefined)
        return command.error(`error: there is no experiment ${name}; there are ${namesOf(all)}`)
      terminal.out((await readText(found.file)).trimEnd())
    })
}

function namesOf(all: readonly Lab.Listed[]): string {
  return all.map(({ name }) => name).join(', ')
}

function listedAsJson({
  name,
  seconds,
  experiment: { title, source },
  published
}: Lab.Listed): object {
  return { name, title, source, seconds, published }
}

function showListed({
  name,
  seconds,
  experiment: { title, source },
  published
}: Lab.Listed): string {
  const missed = published.filter((one) => one.missed !== undefined)
  const met = `${published.length - missed.length} of ${plural(published.length, 'published result')} met`
  const unchecked = published.filter(({ basis }) => basis === 'unchecked').length
  return [
    `${name}: ${title}`,
    `  ${source ?? 'not published'}; takes ${about(seconds)}`,
    ...(published.length > 0
      ? [`  ${met}${unchecked > 0 ? `; ${unchecked} not checked against the source` : ''}`]
      : []),
    ...missed.map(({ metric, expected, missed: why }) => `  NOT MET: ${metric} ${expected}. ${why}`)
  ].join('\n')
}

function addCompare(lab: Command, terminal: Terminal): void {
  lab
    .command('compare')
    .description(
      'Compare the results of two experiments. The command pairs runs that have the same seed, and reports which differences are statistically significant.'
    )
    .argument('<before>', 'folder that holds the baseline results')
    .argument('<after>', 'folder that holds the results to compare with the baseline')
    .withJson()
    .examples('halley lab compare first second')
    .action(async (before: string, after: string, { json }: JsonOption) => {
      const lab = await import('@halley/lab')
      const comparison = await lab.compareFolders(before, after)
      terminal.out(json === true ? JSON.stringify(comparison) : showComparison(lab, comparison))
    })
}

function addWhy(lab: Command, terminal: Terminal): void {
  lab
    .command('why')
    .description('Replay a simulated lookup and explain what it did and what it should have found.')
    .argument('<folder>', 'folder that holds the results of a simulated experiment')
    .argument(
      '[number]',
      'explain the lookup on this line of lookups.jsonl (default: the first lookup that failed)',
      (text) => integerArgument(text, 1, 1e12)
    )
    .withJson()
    .examples('halley lab why results', 'halley lab why results 12')
    .action(async (folder: string, number: number | undefined, { json }: JsonOption) => {
      const lab = await import('@halley/lab')
      // Ctrl-C simply ends the process, since this command writes nothing.
      const story = await lab
        .traceOf(folder, number, (share) => terminal.status?.(bar(share)))
        .finally(() => terminal.status?.(''))
      if (story === undefined)
        terminal.out(
          json === true ? 'null' : 'No lookup failed. Name one by its line in lookups.jsonl.'
        )
      else terminal.out(json === true ? JSON.stringify(story) : lab.explainLookup(story))
    })
}

async function runLab(command: Command, typed: string, terminal: Terminal): Promise<void> {
  const { on, out, replace = false, threads, json } = command.opts<RunCommand>()
  if (on !== 'network' && command.getOptionValueSource('node') === 'cli')
    command.error('error: --node needs --on network')
  const network =
    on === 'network' ? runningNetwork(command.opts<RunCommand>(), terminal) : undefined
  const lab = await import('@halley/lab')
  const file = await findFile(command, lab, typed)
  const text = await readText(file).catch((error: Error) =>
    command.error(`error: ${error.message}`)
  )
  let experiment: Lab.Experiment
  try {
    experiment = lab.readExperiment(text, file, lab.metricFault, on)
  } catch (error) {
    if (!(error instanceof lab.ExperimentError)) throw error
    // An invalid file is a usage error. Each of its problems is printed on its own line.
    for (const line of error.message.split('\n')) terminal.err(printableLine(`halley: ${line}`))
    throw new CommanderError(2, 'halley.experiment', error.message)
  }
  const folder =
    out ??
    `${file === '-' ? 'stdin' : basename(file, extname(file))}${on === 'sim' ? '' : `-${on}`}-results`
  const show = ({ share, finished, runs, secondsLeft }: Lab.Progress) => {
    const left = secondsLeft === undefined ? '' : `, ${about(secondsLeft)} left`
    terminal.status?.(`${bar(share)}  ${finished} of ${plural(runs, 'run')}${left}`)
  }
  const study = await interruptible((signal) =>
    lab.runExperiment(experiment, {
      folder,
      on,
      network,
      replace,
      threads,
      text,
      signal,
      progress: show
    })
  ).finally(() => terminal.status?.(''))
  const verdicts = lab.verdictsOf(study)
  terminal.out(json ? showJson(lab, study, folder) : showStudy(lab, study, folder))
  // A run on a real network is open if its measuring objects are still there, so that it can be
  // continued.
  const isOpen = study.variants.some(({ results }) =>
    results.some(({ objects }) => objects?.isOpen)
  )
  if (study.interrupted !== undefined)
    throw new CliError(
      'INTERRUPTED',
      `the measurement is incomplete; ${folder} has the results so far. The same command moves them to ${join(folder, 'interrupted')}, and ${isOpen ? 'continues the run' : 'measures the unfinished runs from their start'}`
    )
  // The command fails if a mean is outside its expected range. That holds even if the seeds are too
  // few to decide the expectation.
  const misses = verdicts.filter(
    ({ found, expectation: { low, high } }) =>
      found === undefined || found.mean < low || found.mean > high
  )
  const undecided = misses.filter(({ outcome }) => outcome === 'undecided').length
  const how = undecided === 0 ? 'missed' : `missed on average (${undecided} undecided)`
  const missed = misses.length
  const known = misses.every(({ expectation }) => expectation.missed !== undefined)
    ? ', as the file says'
    : ''
  if (missed > 0)
    throw new lab.LabError(
      'EXPECTATION_MISSED',
      `${missed} of ${plural(verdicts.length, 'expectation')} ${how}${known}; see ${join(folder, 'report.html')}`,
      { missed, folder }
    )
  const shortfall = lab.shortfallOf(study)
  if (shortfall !== undefined) throw new lab.LabError('ROWS_MISSING', shortfall, { folder })
}

/** The path of a file, or else of the bundled experiment with this name. */
async function findFile(command: Command, lab: typeof Lab, typed: string): Promise<string> {
  const entry = await stat(typed).catch(() => undefined)
  if (entry?.isFile() || (await isStream(typed))) return typed
  const all = await lab.listExperiments()
  const found = all.find(({ name }) => name === typed.toLowerCase())
  if (found !== undefined) return found.file
  return command.error(
    `error: there is no file ${typed}, and no experiment of this name; there are ${namesOf(all)}`
  )
}

async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = stopRequest()
  const controller = new AbortController()
  void stop.requested.then(() =>
    controller.abort(
      new CliError(
        'INTERRUPTED',
        'stopped; finished runs are kept, and the same command resumes from there'
      )
    )
  )
  try {
    return await work(controller.signal)
  } finally {
    stop.dispose()
  }
}

const BAR = 30

function bar(share: number): string {
  const full = Math.round(share * BAR)
  return `${'█'.repeat(full)}${'░'.repeat(BAR - full)} ${Math.floor(share * 100)} %`
}

/** `about 40 s`, `about 12 min` */
function about(seconds: number): string {
  if (seconds < 90) return `about ${Math.max(1, Math.round(seconds))} s`
  if (seconds < 5_400) return `about ${Math.round(seconds / 60)} min`
  return `about ${(seconds / 3_600).toFixed(1)} h`
}

function showStudy(lab: typeof Lab, study: Lab.Study, folder: string): string {
  const verdicts = lab.verdictsOf(study)
  const { experiment, variants } = study
  const metrics = lab.columnsOf(study)
  const cell = (metric: string, found: Lab.Estimate | undefined) =>
    found === undefined ? '–' : lab.shown(metric, found.mean, found.within)
  // Each metric gets a row, and each variant a column. With more than MAX_COLUMNS variants, the
  // table is transposed below.
  const rows = metrics.map((metric) => [
    metric,
    ...variants.map((variant) => cell(metric, lab.estimateOf(variant, metric)))
  ])
  const names = variants.length === 1 ? [] : [['', ...variants.map(({ name }) => name)]]
  const table = [...names, ...rows]
  const expected = verdicts.map((verdict) => {
    const { expectation, variant, found, outcome } = verdict
    const { metric, text } = expectation
    const advice = lab.seedsAdvice(verdict)
    return [
      outcome === 'missed' ? 'MISSED' : outcome,
      variants.length === 1 ? metric : `${metric} of ${variant}`,
      cell(metric, found),
      `${lab.originOf(expectation)}: ${text}${advice && `; ${advice}`}`
    ]
  })
  const known = verdicts.flatMap(({ expectation: { metric, missed }, outcome }) =>
    missed === undefined
      ? []
      : `  ${outcome === 'met' ? 'Met, but marked as missed' : 'A known miss'}: ${metric}. ${missed}`
  )
  const warnings = lab.warningsOf(study).map(({ text }) => text)
  return [
    experiment.title,
    columns(variants.length > MAX_COLUMNS ? transposed(table) : table),
    ...(expected.length > 0 ? ['', 'Expectations', columns(expected), ...new Set(known)] : []),
    ...paragraph('Data', study.data ?? []),
    ...paragraph('Compared with a simulation', lab.notesOf(study)),
    ...ending(warnings, folder)
  ].join('\n')
}

function ending(warnings: readonly string[], folder: string): string[] {
  return [...paragraph('Warnings', warnings), '', `Open ${join(folder, 'report.html')}`]
}

function paragraph(title: string, texts: readonly string[]): string[] {
  return texts.length === 0 ? [] : ['', title, ...texts.map((text) => `  ${printableLine(text)}`)]
}

const MAX_COLUMNS = 4

function transposed(rows: readonly (readonly string[])[]): string[][] {
  return (rows[0] ?? []).map((_, column) => rows.map((row) => row[column] ?? ''))
}

function showJson(lab: typeof Lab, study: Lab.Study, folder: string): string {
  const verdicts = lab.verdictsOf(study)
  return JSON.stringify({
    folder,
    on: study.on,
    interrupted: study.interrupted,
    warnings: lab.warningsOf(study),
    notes: lab.notesOf(study),
    data: study.data ?? [],
    variants: study.variants.map(({ name, settings, results }) => ({
      name,
      settings,
      runs: results.map(({ seed, metrics }) => ({ seed, metrics }))
    })),
    expectations: verdicts.map(({ expectation, variant, found, outcome, isMet, seedsNeeded }) => {
      const { metric, text: expected, isPublished, basis, missed } = expectation
      const interval = found?.within === undefined ? undefined : lab.intervalOf(metric, found)
      return {
        metric,
        variant,
        expected,
        found,
        interval,
        outcome,
        isMet,
        seedsNeeded,
        isPublished,
        basis,
        missed
      }
    })
  })
}

function showComparison(lab: typeof Lab, comparison: Lab.Comparison): string {
  const { variants, unpaired } = comparison
  if (comparison.isSame) return 'All results are the same, to the last byte.'
  const tables = variants.map(({ name, seeds, metrics, changed }) => {
    const rows = metrics.map(({ metric, before, after, difference, isBeyondChance }) => {
      const isSame = difference.mean === 0 && (difference.within ?? 0) === 0
      const verdict = isSame ? 'the same' : isBeyondChance ? 'more than chance' : ''
      const means = [before, after].map(({ mean }) => lab.shown(metric, mean))
      return [metric, ...means, lab.shownDifference(metric, difference), verdict]
    })
    const title = `${name}, ${plural(seeds, 'seed')} in both`
    const settings = changed.map(({ setting, before = '–', after = '–' }) =>
      printableLine(`  ${setting}: ${before} → ${after}`)
    )
    const table = columns([['', 'before', 'after', 'difference', ''], ...rows])
    const heading =
      settings.length > 0 && 'Settings that differ (times in milliseconds, shares from 0 to 1)'
    return joinPresent([title, table, heading, ...settings])
  })
  const isAlone = variants.some(({ seeds }) => seeds < 2)
  return [
    ...tables,
    ...comparison.notes,
    isAlone
      ? 'One seed does not say whether a difference is chance: run both with several seeds.'
      : 'Differences are of runs with the same seed, with 95 % confidence intervals. "More than chance": at 5 % for all of them together.',
    ...(unpaired.length > 0 ? [`Only in one of the folders: ${unpaired.join(', ')}.`] : [])
  ].join('\n\n')
}
