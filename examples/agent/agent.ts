// A support agent. A model answers a customer's question with two tools, and a person approves each
// refund before it is made.
import { comet, type RunAccess } from 'halley-dht/object'
import OpenAI from 'openai'
import type Account from './account.ts'

const TURNS = 10

const TOOLS: OpenAI.ChatCompletionTool[] = [
  {
    type: 'function',
    function: { name: 'invoices', description: 'Lists the invoices of the customer.' }
  },
  {
    type: 'function',
    function: {
      name: 'refund',
      description: 'Refunds an invoice, if a person approves.',
      parameters: {
        type: 'object',
        properties: { invoice: { type: 'string' } },
        required: ['invoice']
      }
    }
  }
]

export default async function agent(question: string) {
  // The node adds the real key, so neither the code nor the journal has it.
  const openai = new OpenAI({ apiKey: 'at the node' })
  const messages: OpenAI.ChatCompletionMessageParam[] = [{ role: 'user', content: question }]
  for (let turn = 0; turn < TURNS; turn++) {
    comet.progress('thinking')
    const { choices } = await openai.chat.completions.create({
      model: 'gpt-5-mini',
      messages,
      tools: TOOLS
    })
    const { message } = choices[0]!
    if (!message.tool_calls?.length) return message.content
    messages.push(message)
    for (const call of message.tool_calls) {
      // The model may get a tool wrong, and then hears about it.
      const result = await useTool(call).catch((error: Error) => ({ error: error.message }))
      comet.signal.throwIfAborted()
      messages.push({ role: 'tool', tool_call_id: call.id, content: JSON.stringify(result) })
    }
  }
  return 'I could not answer that. A person will write to you.'
}

async function useTool(call: OpenAI.ChatCompletionMessageToolCall) {
  // The account is the caller's, whatever the model says.
  const account = comet.object<Account>('account', comet.caller.user ?? '')
  if (call.type === 'function' && call.function.name === 'invoices') return account.invoices()
  if (call.type !== 'function' || call.function.name !== 'refund')
    throw new Error('there is no such tool')
  const { invoice } = JSON.parse(call.function.arguments)
  comet.progress(`waiting for the approval to refund ${invoice}`)
  // An approval names its invoice, so one that comes late or twice cannot approve another refund.
  const isApproved = await comet.receive(`approve ${invoice}`, { timeout: '3d' })
  return isApproved === true ? account.refund(invoice) : { error: 'the refund was not approved' }
}

/** Customers ask and follow their own questions. Only the staff approves. */
export function allow({ action, caller, starter }: RunAccess) {
  if (caller.claims?.role === 'staff') return true
  if (action === 'signal' || caller.user === undefined) return false
  return action === 'start' || caller.user === starter?.user
}
