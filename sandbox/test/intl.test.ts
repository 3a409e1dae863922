// Intl and the methods that follow a locale. Node.js is the reference, with en-US and UTC where an
// expression names nothing else.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import { createSandbox } from '../src/index.ts'
import { event, object } from './support.ts'

// The host's own zone must not show.
process.env.TZ = 'Asia/Tokyo'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

// The comment with which code asks for `Intl`.
const REQUEST = '\n// halley globals: intl\n'
const limits = { instructions: 10_000_000, steps: 20_000_000, memoryBytes: 8_000_000 }

function get(body: string, top = '') {
  return sandbox.invoke({
    code: object('onGet ()', body, top) + REQUEST,
    event: event('get'),
    limits
  })
}

async function result(body: string, top = ''): Promise<unknown> {
  const outcome = await get(body, top)
  return outcome.ok ? outcome.reply : `${outcome.error.code}: ${outcome.error.message}`
}

const EXPRESSIONS = [
  "[1234.5, -0, NaN, -Infinity, 10n ** 30n, '0.10000000000000000001', null].map(new Intl.NumberFormat('de', { maximumFractionDigits: 20 }).format)",
  "Intl.NumberFormat('ja', { style: 'currency', currency: 'JPY', notation: 'compact' }).formatToParts(1e7)",
  "new Intl.NumberFormat('en-IN', { style: 'unit', unit: 'meter', useGrouping: false }).formatRange(3, 5e6)",
  "new Intl.NumberFormat('en', { style: 'currency' })",
  "new Intl.NumberFormat('en', { maximumFractionDigits: NaN })",
  "new Intl.NumberFormat('no such locale')",
  'new Intl.NumberFormat([5])',
  "new Intl.DateTimeFormat('en-GB', { dateStyle: 'full', timeStyle: 'long', timeZone: 'Europe/Berlin' }).format(new Date(1.7e12))",
  "new Intl.DateTimeFormat('he-u-ca-hebrew', { timeZone: '+05:30', hour12: false, hour: '2-digit', era: 'long' }).formatToParts(0)",
  "new Intl.DateTimeFormat(['xx', 'fr'], { timeZone: 'america/new_york' }).resolvedOptions()",
  "new Intl.DateTimeFormat('en', { timeZone: 'UTC' }).formatRangeToParts(0, new Date(1e9))",
  "new Intl.DateTimeFormat('en').format(new Date(NaN))",
  "new Intl.DateTimeFormat('en', { timeZone: 'Mars/Olympus' })",
  "['z', 'ä', 'a10', 'a9', 'B', 5].sort(new Intl.Collator('sv', { numeric: true }).compare)",
  "['b', 'B', 'ä', 'a10', 'a9'].sort((a, b) => a.localeCompare(b, 'de', { numeric: true, caseFirst: 'upper' }))",
  "[{ sensitivity: 'base' }, {}, { sensitivity: 'base' }, { sensitivity: 'case' }, undefined].map((options) => 'a'.localeCompare('A', 'en', options))",
  "('a'.repeat(9000) + 'b'.repeat(9000)).localeCompare('A'.repeat(9000) + 'c'.repeat(9000), 'en')",
  "'a'.localeCompare('b', 'no such locale')",
  "[1, 2, 3, 11].map((n) => new Intl.PluralRules('en', { type: 'ordinal' }).select(n)).concat(new Intl.PluralRules('sl').selectRange(102, 201))",
  "[-1, -0, 2].map((n) => new Intl.RelativeTimeFormat('es', { numeric: 'auto' }).formatToParts(n, 'days'))",
  "new Intl.ListFormat('en', { type: 'disjunction' }).format(new Set(['a', 'b', 'c']))",
  "['DE', 'XY'].map((code) => new Intl.DisplayNames('fr', { type: 'region', fallback: 'none' }).of(code))",
  "[...new Intl.Segmenter('ja', { granularity: 'word' }).segment('日本語です, ok')]",
  "[-1, 0, 3, 5, 6].map((at) => new Intl.Segmenter('en').segment('a🇩🇪b').containing(at))",
  "[new Intl.Locale('zh-TW', { hourCycle: 'h23' })].map((l) => [String(l), l.region, l.script, l.maximize().baseName, (5e3).toLocaleString(l)])",
  "[Intl.getCanonicalLocales('EN-us'), Intl.Collator.supportedLocalesOf(['xx', 'de']), Intl.supportedValuesOf('timeZone').length]",
  "[String(new Intl.Collator('en')), Intl.DateTimeFormat.name, Object.keys(Intl), new (class extends Intl.NumberFormat {})('de').format(0.5)]",
  'Intl.PluralRules()',
  "['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'].flatMap((name) => [{}, { month: 'long' }, { hour: 'numeric' }].map((options) => new Date(1e12)[name]('en-AU', { ...options, timeZone: 'Asia/Kolkata' })))",
  "new Date(0).toLocaleDateString('en', { timeStyle: 'short' })",
  "[new Date(NaN).toLocaleString(), [1e3, null, 2n ** 40n].toLocaleString('de'), Uint16Array.of(1e3).toLocaleString('fr')]",
  "['i'.toLocaleUpperCase('tr'), 'I'.toLocaleLowerCase(['tr']), 'ß'.toLocaleUpperCase()]"
]

it('they behave as in Node.js', async () => {
  const observed = EXPRESSIONS.map(
    (one) => `() => { try { return JSON.stringify(${one}) } catch (error) { return error.name } }`
  )
  const body = `return [${observed}].map((observe) => observe())`
  assert.deepEqual(await result(body), new Function(body)())
})

it('the defaults are en-US, UTC and the time of the event', async () => {
  const body = `const { locale, timeZone } = Intl.DateTimeFormat('xx').resolvedOptions()
    return [locale, timeZone, new Date(0).toLocaleString(), (1234.5).toLocaleString('default'), 'a'.localeCompare('B'),
      new Intl.DateTimeFormat().format() === new Date().toLocaleDateString(), new Intl.Locale('de').getWeekInfo().firstDay]`
  assert.deepEqual(await result(body), [
    'en-US',
    'UTC',
    '1/1/1970, 12:00:00 AM',
    '1,234.5',
    -1,
    true,
    1
  ])
})

it('a made-up locale has the lists of the nearest known one', async () => {
  const body = `return ['xx', 'de-abcde', 'de-u-hc-h12'].map((tag) => new Intl.Locale(tag).getHourCycles()[0])`
  assert.deepEqual(await result(body), ['h12', 'h23', 'h12'])
})

it('a huge locale, option or list of locales is an error that says so', async () => {
  for (const call of [
    "new Intl.NumberFormat('en-x' + '-abc'.repeat(500_000))",
    "'a'.localeCompare('b', 'en-x' + '-abc'.repeat(100))",
    "new Date(0).toLocaleString('en', { timeZone: 'a'.repeat(200) })",
    "new Intl.DisplayNames('en', { type: 'language' }).of('a'.repeat(200))",
    "new Intl.Locale('a'.repeat(200))",
    "Intl.getCanonicalLocales(Array(1000).fill('en-US'))"
  ])
    assert.match(String(await result(call)), /^HANDLER_THREW: .*RangeError: .*too long/, call)
})

it('an event pays once for each formatter, whatever ran before', async () => {
  const steps = async (zones: string) =>
    (await get(`for (const timeZone of ${zones}) new Date(0).toLocaleString('en', { timeZone })`))
      .usage.steps
  const once = await steps("['Africa/Lagos']")
  assert.equal(await steps("['Africa/Lagos']"), once)
  assert.ok((await steps("['Africa/Lagos', 'Africa/Lagos']")) < 1.3 * once)
  assert.ok((await steps("['Africa/Lagos', 'Africa/Cairo']")) > 1.7 * once)
})

it('work that is dear for the host runs out of steps', async () => {
  for (const body of [
    "for (const timeZone of Intl.supportedValuesOf('timeZone')) new Intl.DateTimeFormat('en', { timeZone })",
    "const marks = '\\u0301\\u0316'.repeat(20_000); ('a' + marks).localeCompare('A' + marks)",
    "new Intl.ListFormat().format(Array(50_000).fill('ab'))",
    "new Intl.Segmenter().segment('a'.repeat(100_000))"
  ])
    assert.match(String(await result(body)), /^STEPS_EXCEEDED/, body)
})

it('a merge has no Intl, and compares by code points', async () => {
  const merge = async (body: string, top = '') => {
    const code = object('onMerge ()', `return { found: ${body} }`, top) + REQUEST
    const outcome = await sandbox.invoke({ code, event: event('merge', { siblings: [] }), limits })
    return outcome.ok ? outcome.state : outcome.error.message
  }
  const top = "const euros = new Intl.NumberFormat('de'), { compare } = new Intl.Collator()"
  assert.deepEqual(await merge("['a'.localeCompare('B') > 0, (1234).toLocaleString()]", top), {
    found: [true, '1234']
  })
  for (const body of ['euros.format(1)', "compare('a', 'B')", 'new Intl.PluralRules()'])
    assert.match(String(await merge(body, top)), /Intl is not available in onMerge/, body)
  assert.match(String(await merge("'a'.localeCompare('B', 'de')")), /cannot follow a locale/)
  const early = 'const label = (1234).toLocaleString()'
  assert.match(
    String(await merge('label', early)),
    /cannot format or compare with Intl while it loads/
  )
  assert.equal(await result('return label', early), '1,234')
})

it('code that does not ask for it keeps its meaning', async () => {
  const code = object(
    'onGet ()',
    "return [typeof Intl, 'a'.localeCompare('B') > 0, (1234).toLocaleString(), typeof crypto]"
  )
  const outcome = await sandbox.invoke({ code: `// halley bundle\n${code}`, event: event('get') })
  assert.deepEqual(outcome.ok && outcome.reply, ['undefined', true, '1234', 'undefined'])
})
