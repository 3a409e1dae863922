// The work that a visitor's bytes cause in the web globals grows with their length, whatever they
// are. Instructions and steps are exact.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import * as fc from 'fast-check'
import { createSandbox, type Value } from '../src/index.ts'
import { event } from './support.ts'

const sandbox = await createSandbox({
  workers: 0,
  limits: { instructions: 10_000_000, steps: 100_000_000, memoryBytes: 32_000_000 }
})
after(() => sandbox.close())

async function run(body: string, payload: Value) {
  const outcome = await sandbox.invoke({
    code: `// halley globals: events encoding url streams blob http
      export default { async onGet({ payload }) { ${body} } }`,
    event: event('get', { caller: { id: 'a', payload } })
  })
  if (!outcome.ok) assert.fail(outcome.error.message)
  return { reply: outcome.reply, ...outcome.usage }
}

const FORM =
  "const form = await new Response(payload[1], { headers: { 'content-type': payload[0] } }).formData()"
const URLENCODED = 'application/x-www-form-urlencoded'
const BOUNDARY = '-'.repeat(40)

function multipart(parts: readonly (readonly [parameters: string, content: string])[]): Value {
  const all = parts.map(
    ([parameters, content]) =>
      `--${BOUNDARY}\r\nContent-Disposition: form-data; ${parameters}\r\n\r\n${content}\r\n`
  )
  return [
    `multipart/form-data; boundary=${BOUNDARY}`,
    Buffer.from(`${all.join('')}--${BOUNDARY}--\r\n`, 'latin1')
  ]
}

it('an uploaded file costs the same whatever its bytes are', async () => {
  const upload = (content: string) =>
    run(
      `${FORM}; return form.get('f').size`,
      multipart([['name="f"; filename="f"', ''.padEnd(1e6, content)]])
    )
  const plain = await upload('abcde')
  assert.equal(plain.reply, 1e6)
  assert.ok(
    plain.instructions < 2_000 && plain.steps < 2_500_000,
    `${plain.instructions}, ${plain.steps}`
  )
  for (const content of ['1,2\r\n', '\r', '\r\n', '-', '\xff', `\r\n--${BOUNDARY.slice(1)}x`]) {
    const { reply, instructions, steps } = await upload(content)
    assert.deepEqual([reply, instructions, steps], [plain.reply, plain.instructions, plain.steps])
  }
})

it('fields that code does not ask for cost no instructions', async () => {
  const forms = [
    (count: number) => multipart(Array(count).fill(['name="a"', ''])),
    (count: number) => multipart(Array(count).fill(['name="a"; filename=""', ''])),
    ...['a&', '%&', '+=+&', '%ff&'].map((pair) => (count: number) => [
      URLENCODED,
      pair.repeat(count)
    ])
  ]
  for (const form of forms) {
    const costOf = async (count: number) =>
      (await run(`${FORM}; return form.get('b')`, form(count))).instructions
    assert.equal(await costOf(2_000), await costOf(1))
  }
})

const SERIES = {
  'spaces inside a header': "new Headers({ a: 'x' + ' '.repeat(payload) + 'x' })",
  'headers of one name': "new Headers(Array(payload).fill(['a', 'b'])).get('a')",
  'parameters that are added to a URL':
    "const url = new URL('http://a.test'); for (let n = 0; n < payload; n++) url.searchParams.append('a', 'b'); url.href",
  'chunks that wait in a stream':
    'const start = (c) => { for (let n = 0; n < 4 * payload; n++) c.enqueue(n); c.close() }; for await (const _ of new ReadableStream({ start }));'
}

for (const [name, body] of Object.entries(SERIES))
  it(`${name} take linear work`, async () => {
    const [few, many] = [await run(body, 250), await run(body, 2_000)]
    // The input is 8 times as large. Quadratic work would take 64 times the steps.
    assert.ok(many.steps < 10 * few.steps, `${few.steps} and ${many.steps} steps`)
  })

it('a form that Node.js has written is read with the same fields', async () => {
  const text = fc.string({
    unit: fc.constantFrom('\r\n', '-', '--', '"', ';', 'é', 'a', ' '),
    maxLength: 8
  })
  const fields = fc.array(fc.tuple(text, text, fc.boolean()), { minLength: 1, maxLength: 4 })
  const read = `${FORM}
    return Promise.all([...form].map(async ([name, value]) => [name, await (value.text?.() ?? value), value instanceof File]))`
  await fc.assert(
    fc.property(fields, async (entries) => {
      const form = new FormData()
      for (const [name, value, isFile] of entries)
        form.append(name, isFile ? new File([value], 'f') : value)
      const response = new Response(form)
      const { reply } = await run(read, [
        response.headers.get('content-type'),
        await response.bytes()
      ])
      assert.deepEqual(reply, entries)
    }),
    { seed: 41, numRuns: 100 }
  )
})

it('a URL-encoded form is read as URLSearchParams reads it', async () => {
  const unit = fc.constantFrom(
    'x',
    '=',
    '&',
    '+',
    '?',
    '%',
    '%z',
    '%2B',
    '%26',
    '%25',
    '%c3%A9',
    '%EF%BB%BF'
  )
  await fc.assert(
    fc.property(fc.string({ unit }), async (body) => {
      const { reply } = await run(`${FORM}; return [...form]`, [URLENCODED, body])
      assert.deepEqual(reply, [...new URLSearchParams(body)])
    }),
    { seed: 41, numRuns: 100 }
  )
})

it('a form that is not UTF-8 is read as windows-1252, whatever it declares', async () => {
  const read = async (type: string, body: Value) =>
    (await run(`${FORM}; return [...form].join()`, [type, body])).reply
  const [type, parts] = multipart([['name="\xe9"', 'caf\xe9 \x80\x9f']]) as [string, Value]
  for (const [plain, body] of [
    [URLENCODED, '%E9=caf%E9+%80%9F'],
    [URLENCODED, Buffer.from('\xe9=caf\xe9 \x80\x9f', 'latin1')],
    [type, parts]
  ] as const)
    for (const rest of ['', '; charset=ISO-8859-1'])
      assert.equal(await read(plain + rest, body), 'é,café €Ÿ')
  assert.equal(await read(`${URLENCODED}; charset=iso-8859-1`, 'a=%C3%A9&b=é'), 'a,é,b,é')
})
