// `npm test`: all checks that have to pass before a change lands.
//
//   npm test                 all steps
//   npm test -- types unit   only these steps
//
// Each step is a command that can be run alone, as it is printed. The unit tests run beside the other steps, which run in sequence. The
// output appears step by step, in the order of the list. A step that hangs is ended.
import { availableParallelism } from 'node:os'
import { PassThrough } from 'node:stream'
import { interrupt, run, type Step } from './limits/step.ts'

/** Half of the cores. The unit tests use the others at the same time. */
const SIMULATING = Math.ceil(availableParallelism() / 2)

const STEPS: readonly Step[] = [
  { name: 'types', command: ['node_modules/typescript/bin/tsc'], minutes: 10 },
  // The page has the types of browsers, which other code must not use.
  {
    name: 'page-types',
    command: ['node_modules/typescript/bin/tsc', '-p', 'packages/console/src/page'],
    minutes: 5
  },
  {
    name: 'lint',
    command: ['node_modules/@biomejs/biome/bin/biome', 'check', '--error-on-warnings'],
    minutes: 5
  },
  // test/unit.ts ends itself a little earlier, with a summary.
  { name: 'unit', command: ['test/unit.ts'], minutes: 40 },
  {
    name: 'simulator',
    command: ['packages/simulator/src/main.ts', '--seeds', '1..1000', '--workers', `${SIMULATING}`],
    minutes: 25
  },
  {
    name: 'ordered',
    command: [
      'packages/simulator/src/main.ts',
      '--ordered',
      '--seeds',
      '1..300',
      '--workers',
      `${SIMULATING}`
    ],
    minutes: 10
  },
  {
    name: 'dishonest',
    command: [
      'packages/simulator/src/main.ts',
      '--dishonest',
      '--seeds',
      '1..100',
      '--workers',
      `${SIMULATING}`
    ],
    minutes: 5
  },
  { name: 'demo', command: ['packages/cli/bin/halley.js', 'demo', '--once'], minutes: 5 }
]

/** How much of a failed step's output is repeated. */
const END_CHARACTERS = 2_500

const wanted = process.argv.slice(2)
const unknown = wanted.filter((name) => !STEPS.some((step) => step.name === name))
if (unknown.length > 0) {
  process.stderr.write(
    `no such step: ${unknown.join(', ')}; there are ${STEPS.map(({ name }) => name).join(', ')}\n`
  )
  process.exit(2)
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => {
    interrupt()
    process.exit(1)
  })

let previous: Promise<unknown> = Promise.resolve()
const started = STEPS.filter(({ name }) => wanted.length === 0 || wanted.includes(name)).map((step) => {
  // Keeps the output until it is the step's turn to be printed.
  const output = new PassThrough({ highWaterMark: Number.MAX_SAFE_INTEGER })
  const verdict = step.name === 'unit' ? run(step, output) : previous.then(() => run(step, output))
  if (step.name !== 'unit') previous = verdict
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
