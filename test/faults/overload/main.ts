// Runs one storm, and prints its result. The flags are the settings in storm.ts.
//
//   node test/faults/overload/main.ts --nodes 50 --paused 5
import { parseArgs } from 'node:util'
import { STORM_DEFAULTS, Storm, type StormSettings } from './storm.ts'

const flags = Object.keys(STORM_DEFAULTS)
const options = Object.fromEntries(flags.map((flag) => [flag, { type: 'string' as const }]))
const given = parseArgs({ options }).values
const settings = Object.entries(given).map(([name, text]) => {
  if (typeof STORM_DEFAULTS[name as keyof StormSettings] !== 'number') return [name, text]
  if (!(Number(text) >= 0)) throw new Error(`--${name} takes a number from 0, not "${text}"`)
  return [name, Number(text)]
})
const result = await new Storm(Object.fromEntries(settings)).run()
for (const [name, value] of Object.entries(result)) console.log(`${name}: ${JSON.stringify(value)}`)
