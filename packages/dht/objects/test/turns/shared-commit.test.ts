// Events that queue up behind a commit share the next one.
//
// The notation of the traces is in ../support/scenario.ts. In a commit, `with 3` names the other
// turn whose change it includes, and `from a3` is the dot that its first new version must get.
import { describe, it } from 'node:test'
import { scenario } from '../support/scenario.ts'

/**
 * The first of three gets has committed. The second has changed the object in memory, and the third
 * runs on that.
 */
const GATHERING = `
  > arrive 1 get
    read 1
  > arrive 2 get
    read 2
  > arrive 3 get
    read 3
  > reconciled 1 {a1} a1=w!get
    invoke 1 get w
  > reconciled 2 {a1} a1=w!get
  > reconciled 3 {a1} a1=w!get
  > finished 1 keep x
    permit 1
  > permitted 1 yes
    commit 1 [x!get over a1] as 3.2.2
  > committed 1 {a2} a2=x!get as a2
    respond 1 ok {a2} a2=null
    refresh 2
  > refreshed 2 {a2} a2=x!get
    invoke 2 get x
  > finished 2 keep y reply=two
    permit 2
  > permitted 2 yes
    refresh 3
  > refreshed 3 {a2} a2=x!get
    invoke 3 get y`

/** The third changes the object too. Its permission has come in advance. */
const BOTH_WRITE = `${GATHERING}
  > granted 3
  > finished 3 keep z reply=three
    permit 3
    commit 2 [y!get over a2, z!get over a3] as 3.2.2 from a3, with 3`

describe('events that share a commit', () => {
  it('are answered when it is durable, each with a version of its own', () => {
    scenario(`${BOTH_WRITE}
      > committed 2 {a4} a4=z!get as a3 a4
        respond 2 ok {a3} a3=two
        respond 3 ok {a4} a4=three
      > size?
        0 turns
    `)
  })

  it('fail together if it may have been stored', () => {
    scenario(`${BOTH_WRITE}
      > uncommitted 2 WRITE_QUORUM_UNMET
        respond 2 WRITE_QUORUM_UNMET
        respond 3 WRITE_QUORUM_UNMET
    `)
  })

  it('run again, each alone, if one of them may have had it refused', () => {
    scenario(`${BOTH_WRITE}
      > uncommitted 2 STORAGE_EXCEEDED
        refresh 2
      > refreshed 2 {a2} a2=x!get
        invoke 2 get x
      > finished 2 keep y
        commit 2 [y!get over a2] as 3.2.2
      > uncommitted 2 STORAGE_EXCEEDED
        respond 2 STORAGE_EXCEEDED
        refresh 3
      > refreshed 3 {a2} a2=x!get
        invoke 3 get x
    `)
  })

  it('ask for permission again if the process was paused before the write began', () => {
    scenario(`${GATHERING}
      > resumed
      > finished 3 keep
        refresh 2
      > refreshed 2 {a2} a2=x!get
        invoke 2 get x
      > finished 2 keep y
        permit 2
    `)
  })

  it('leave out the changes of one that fails, and hold its failure back', () => {
    scenario(`${GATHERING}
      > finished 3 fails HANDLER_THREW
        commit 2 [y!get over a2] as 3.2.2 from a3
      > committed 2 {a3} a3=y!get as a3
        respond 2 ok {a3} a3=two
        respond 3 HANDLER_THREW
    `)
  })
})

describe('an event that has seen changes that are not durable', () => {
  it('runs again without them if their write fails', () => {
    scenario(`${GATHERING}
      > finished 3 keep reply=y
        commit 2 [y!get over a2] as 3.2.2 from a3
      > uncommitted 2 STORAGE_FAILED
        respond 2 STORAGE_FAILED
        refresh 3
      > refreshed 3 {a2} a2=x!get
        invoke 3 get x
    `)
  })

  for (const [what, outcome, effect] of [
    ['calls no other node before they are', 'calls get:l', 'drop 3'],
    ['does not make them wait for its permission', 'keep z', 'permit 3'],
    ['deletes the object in a commit of its own', 'keep deleteSelf', '']
  ])
    it(what as string, () => {
      scenario(`${GATHERING}
        > finished 3 ${outcome}
          ${effect}
          commit 2 [y!get over a2] as 3.2.2 from a3
        > committed 2 {a3} a3=y!get as a3
          respond 2 ok {a3} a3=two
          refresh 3
        > refreshed 3 {a3} a3=y!get
          invoke 3 get y
      `)
    })
})
