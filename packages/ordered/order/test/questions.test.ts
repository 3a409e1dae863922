// What `Order.ask` derives from the declaration of a question: its group, its kind of answer, and
// whether all members can read it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Failure, orderedKey } from '@halley/model'
import { groupOf } from '../src/groups/group-of.ts'
import type { AnswerTo, Question } from '../src/questions.ts'
import { Cluster } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const LIST = {
  kind: 'list',
  group: 0,
  prefix: '',
  after: '',
  limit: 5,
  withRecords: false
} as const

function ask<Asked extends Question>(cluster: Cluster, node: string, question: Asked) {
  return cluster.answer<AnswerTo<Asked> | Failure>(node, (core, done) => core.ask(question, done))
}

function started(groups = 1): Cluster {
  const cluster = new Cluster({ orderedGroups: groups })
  cluster.request('a', PUT)
  cluster.pass(3_000)
  return cluster
}

const questionsSent = ({ sent }: Cluster, kind: Question['kind']) =>
  sent.flatMap(({ message }) =>
    message.type === 'ask' && message.query.kind === kind ? message : []
  )

test('a question goes to the group of its key, or else to the group that it names', () => {
  const cluster = started(4)
  const key = orderedKey('room')
  const own = groupOf(key, 4)
  const other = (own + 1) % 4
  for (const node of ['a', 'b']) {
    assert.deepEqual(ask(cluster, node, { kind: 'connections', key }), {
      kind: 'connections',
      size: 0,
      connections: []
    })
    assert.ok('objects' in ask(cluster, node, { ...LIST, group: other }))
  }
  const groupsOf = (kind: Question['kind']) =>
    new Set(questionsSent(cluster, kind).map(({ group }) => group))
  assert.deepEqual([groupsOf('connections'), groupsOf('list')], [new Set([own]), new Set([other])])
})

test('the answer to another question is a failure', () => {
  const cluster = started()
  cluster.stop('a')
  const answers: object[] = []
  cluster.at('b', (core) => core.ask(LIST, (answer) => answers.push(answer)))
  cluster.pass(100)
  const { group, epoch, origin, id } = questionsSent(cluster, 'list')[0] ?? assert.fail()
  cluster.inject('a', 'b', {
    type: 'answer',
    group,
    epoch,
    origin,
    id,
    result: { kind: 'count', count: 1 }
  })
  assert.deepEqual(answers, [
    { code: 'TIMEOUT', message: 'the leader gave the answer to another question (count)' }
  ])
})
