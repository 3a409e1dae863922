// The checks that have to pass before a change lands.
//
//   npm test                 the quick steps: five minutes on two cores
//   npm test -- long         the other steps
//   npm run test:full        both
//   npm test -- types unit   only these steps
//
// Each step is a command that can be run alone, as it is printed. The steps of unit tests run in sequence, and so do the others, beside
// them. The output appears step by step, in the order of the list. A step that hangs is ended.
import { availableParallelism } from 'node:os'
import { PassThrough } from 'node:stream'
import { interrupt, run, type Step } from './limits/step.ts'

/** Half of the cores. The unit tests use the others at the same time. */
const SIMULATING = Math.ceil(availableParallelism() / 2)

const QUICK: readonly Step[] = [
  { name: 'types', command: ['node_modules/typescript/bin/tsc'], minutes: 10 },
  // The page has the types of browsers, which other code must not use.
  {
    name: 'page-types',
    command: ['node_modules/typescript/bin/tsc', '-p', 'packages/console/src/page'],
    minutes: 5
  },
  // Code that runs inside the sandbox has the types of neither Node.js nor browsers.
  {
    name: 'guest-types',
    command: ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.guest.json'],
    minutes: 5
  },
  {
    name: 'lint',
    command: ['node_modules/@biomejs/biome/bin/biome', 'check', '--error-on-warnings'],
    minutes: 5
  },
  // test/unit.ts ends itself a little earlier, with a summary.
  { name: 'unit', command: ['test/unit.ts', '--quick'], minutes: 40 },
  simulation('simulator', '1..60', 5),
  simulation('ordered', '1..60', 5, '--ordered'),
  simulation('dishonest', '1..20', 5, '--dishonest'),
  { name: 'demo', command: ['packages/cli/bin/halley.js', 'demo', '--once'], minutes: 5 }
]

/** The seeds continue those above. The simulator checks that every way was taken only in runs of 1,000 plain or 300 ordered seeds. */
const LONG: readonly Step[] = [
  { name: 'long-unit', command: ['test/unit.ts', '--long'], minutes: 54 },
  simulation('long-simulator', '61..1060', 25),
  simulation('long-ordered', '61..360', 10, '--ordered'),
  simulation('long-dishonest', '21..100', 5, '--dishonest')
]

const STEPS = [...QUICK, ...LONG]

/** Names for several steps. */
const GROUPS = new Map([
  ['quick', QUICK],
  ['long', LONG]
])

function simulation(name: string, seeds: string, minutes: number, ...flags: readonly string[]): Step {
  const words = [...flags, '--seeds', seeds, '--workers', `${SIMULATING}`]
  return { name, command: ['packages/simulator/src/main.ts', ...words], minutes }
}

/** How much of a failed step's output is repeated. */
const END_CHARACTERS = 2_500

const asked = process.argv.length > 2 ? process.argv.slice(2) : ['quick']
const wanted = asked.flatMap((name) => GROUPS.get(name)?.map((step) => step.name) ?? name)
const unknown = wanted.filter((name) => !STEPS.some((step) => step.name === name))
if (unknown.length > 0) {
  process.stderr.write(
    `no such step: ${unknown.join(', ')}; there are ${[...GROUPS.keys(), ...STEPS.map(({ name }) => name)].join(', ')}\n`
  )
  process.exit(2)
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => {
    interrupt()
    process.exit(1)
  })

/** The last step of each of the two sequences. */
const last: Record<'unit' | 'other', Promise<unknown>> = { unit: Promise.resolve(), other: Promise.resolve() }
const started = STEPS.filter(({ name }) => wanted.includes(name)).map((step) => {
  // Keeps the output until it is the step's turn to be printed.
  const output = new PassThrough({ highWaterMark: Number.MAX_SAFE_INTEGER })
  const sequence = step.name.endsWith('unit') ? 'unit' : 'other'
  const verdict = last[sequence].then(() => run(step, output))
  last[sequence] = verdict
  return { step, output, verdict }
})

const failed: string[] = []
/** The end of what each failed step said. It is repeated at the very end, because a log is often read from there, or cut. */
const ends: string[] = []
for (const { step, output, verdict } of started) {
  process.stdout.write(`\n── ${step.name}: node ${step.command.join(' ')}\n`)
  let end = ''
  for await (const text of output) {
    process.stdout.write(text)
    end = `${end}${text}`.slice(-END_CHARACTERS)
  }
  const { fault, seconds } = await verdict
  process.stdout.write(
    `── ${step.name}: ${fault === undefined ? 'passed' : `FAILED (${fault})`} after ${seconds} s\n`
  )
  if (fault === undefined) continue
  failed.push(step.name)
  ends.push(`\n── the end of ${step.name}\n${end}`)
}
process.stdout.write(
  failed.length === 0 ? '\nall steps passed\n' : `${ends.join('')}\nfailed: ${failed.join(', ')}\n`
)
process.exitCode = failed.length === 0 ? 0 : 1
