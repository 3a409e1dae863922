// A small server that stands in for a language model, with the API of OpenAI's chat completions. It
// has no intelligence: it lists the invoices, asks to refund the second of two for the same item,
// and reports how that went.
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type OpenAI from 'openai'
import type Account from './account.ts'

type Messages = readonly OpenAI.ChatCompletionMessageParam[]

const KEY = 'Bearer sk-example-key'

/** @param onRequest the answer waits for it */
export async function startModel(
  onRequest: (messages: Messages, headers: IncomingHttpHeaders) => unknown = () => {}
) {
  const server = createServer(async (request, response) => {
    if (request.headers.authorization !== KEY) return response.writeHead(401).end()
    const { messages } = (await json(request)) as { messages: Messages }
    await onRequest(messages, request.headers)
    const message = { role: 'assistant', content: null, ...answerTo(messages) }
    const finish_reason = 'tool_calls' in message ? 'tool_calls' : 'stop'
    const completion = {
      object: 'chat.completion',
      choices: [{ index: 0, message, finish_reason }]
    }
    return response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify(completion))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    /** For the nodes. With `alias`, the agent's requests for OpenAI come here. */
    destination: {
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/`,
      alias: 'https://api.openai.com/v1/',
      classes: ['agent'],
      headers: { Authorization: KEY }
    },
    close: () => server.close().closeAllConnections()
  }
}

export function answerTo(messages: Messages): object {
  const use = (name: string, args = {}) => ({
    tool_calls: [
      {
        id: `call-${messages.length}`,
        type: 'function',
        function: { name, arguments: JSON.stringify(args) }
      }
    ]
  })
  const [listed, refund] = messages.flatMap(({ role, content }) =>
    role === 'tool' ? [JSON.parse(String(content))] : []
  )
  if (listed === undefined) return use('invoices')
  if (refund?.refunded)
    return { content: `You were billed twice. I have refunded ${refund.refunded} cents.` }
  if (refund ?? listed.error) return { content: `I am sorry: ${(refund ?? listed).error}.` }
  const paid = (listed as Account['bills']).filter(({ isRefunded }) => !isRefunded)
  const twice = paid.find(({ item }, at) => paid.findIndex((other) => other.item === item) < at)
  return twice
    ? use('refund', { invoice: twice.invoice })
    : { content: 'Your invoices are correct.' }
}
