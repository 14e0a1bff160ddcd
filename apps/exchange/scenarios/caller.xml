<?xml version="1.0" encoding="UTF-8" ?>
<!DOCTYPE scenario SYSTEM "sipp.dtd">
<!-- The caller of a soak: see README.md. A call lasts fixed_ms, plus a random time whose mean is mean_ms.

     The order of the steps matters. SIPp matches a message with the steps up to the next mandatory one, and then with
     the earlier steps, the nearest first. There a global step takes it, and a 200 gets its ACK again. -->
<scenario name="caller">
  <nop>
    <action>
      <sample assign_to="pause" distribution="exponential" mean="1"/>
      <assignstr assign_to="text" value="[mean_ms]"/>
      <todouble assign_to="number" variable="text"/>
      <multiply assign_to="pause" variable="number"/>
      <assignstr assign_to="text" value="[fixed_ms]"/>
      <todouble assign_to="number" variable="text"/>
      <add assign_to="pause" variable="number"/>
      <sample assign_to="number" distribution="uniform" min="0" max="10"/>
      <test assign_to="will_reinvite" variable="number" compare="less_than" value="1"/>
      <log message="begun [call_id] [timestamp] 0[$pause]"/>
    </action>
  </nop>
  <send retrans="500" ontimeout="failed">
    <![CDATA[
      INVITE sip:[service]@[remote_ip]:[remote_port] SIP/2.0
      Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>
      Call-ID: [call_id]
      CSeq: 1 INVITE
      Max-Forwards: 70
      Contact: <sip:caller[call_number]@[local_ip]:[local_port]>
      Content-Type: application/sdp
      Content-Length: [len]

      v=0
      o=caller 1 1 IN IP4 [local_ip]
      s=-
      c=IN IP4 [local_ip]
      t=0 0
      m=audio 6000 RTP/AVP 0
      a=rtpmap:0 PCMU/8000

    ]]>
  </send>
  <recv response="100" optional="true"/>
  <recv response="180" optional="true"/>
  <recv response="404" optional="true" next="refused"/>
  <recv response="408" optional="true" next="refused"/>
  <recv response="480" optional="true" next="refused"/>
  <recv response="482" optional="true" next="refused"/>
  <recv response="487" optional="true" next="refused"/>
  <recv response="500" optional="true" next="refused"/>
  <recv response="503" optional="true" next="refused"/>
  <recv request="BYE" optional="global" next="cut"/>
  <recv response="200" rrs="true"/>
  <send>
    <![CDATA[
      ACK [next_url] SIP/2.0
      Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
      Call-ID: [call_id]
      CSeq: 1 ACK
      Max-Forwards: 70
      Content-Length: 0

    ]]>
    <action><log message="answered [call_id] [timestamp] [last_cseq_number] [last_From:] [last_To:]"/></action>
  </send>
  <nop condexec="will_reinvite"><action><divide assign_to="pause" value="2"/></action></nop>
  <nop next="talk"/>

  <!-- One caller in ten sends a re-INVITE after half of its time. -->
  <label id="reinvite"/>
  <nop>
    <action>
      <assign assign_to="will_reinvite" value="0"/>
      <log message="reinvites [call_id] [timestamp]"/>
    </action>
  </nop>
  <send retrans="500" start_txn="reinvite" ontimeout="hang_up">
    <![CDATA[
      INVITE [next_url] SIP/2.0
      Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]-[cseq]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
      Call-ID: [call_id]
      CSeq: [cseq] INVITE
      Max-Forwards: 70
      Contact: <sip:caller[call_number]@[local_ip]:[local_port]>
      Content-Type: application/sdp
      Content-Length: [len]

      v=0
      o=caller 1 [cseq] IN IP4 [local_ip]
      s=-
      c=IN IP4 [local_ip]
      t=0 0
      m=audio 6000 RTP/AVP 0
      a=rtpmap:0 PCMU/8000

    ]]>
  </send>
  <recv response="100" response_txn="reinvite" optional="true"/>
  <recv response="408" response_txn="reinvite" optional="true" next="rejected">
    <action><assign assign_to="is_gone" value="1"/></action>
  </recv>
  <recv response="481" response_txn="reinvite" optional="true" next="rejected">
    <action><assign assign_to="is_gone" value="1"/></action>
  </recv>
  <recv response="491" response_txn="reinvite" optional="true" next="rejected"/>
  <recv response="500" response_txn="reinvite" optional="true" next="rejected"/>
  <recv request="BYE" optional="true" next="cut"/>
  <recv response="200" response_txn="reinvite"/>
  <send ack_txn="reinvite" next="talk">
    <![CDATA[
      ACK [next_url] SIP/2.0
      Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
      Call-ID: [call_id]
      CSeq: [cseq] ACK
      Max-Forwards: 70
      Content-Length: 0

    ]]>
    <action><log message="reinvite_answered [call_id] [timestamp]"/></action>
  </send>

  <!-- RFC 3261, 14.1: the caller tries again, unless the dialog is gone. -->
  <label id="rejected"/>
  <send ack_txn="reinvite" next="hang_up" test="is_gone">
    <![CDATA[
      ACK [next_url] SIP/2.0
      [last_Via:]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
      Call-ID: [call_id]
      CSeq: [cseq] ACK
      Max-Forwards: 70
      Content-Length: 0

    ]]>
  </send>
  <pause distribution="uniform" min="2100" max="4000" next="reinvite"/>

  <!-- The soak sends HANGUP in place of a user who hangs up early. No call comes to the second step, which SIPp's syntax needs. -->
  <recv request="HANGUP" optional="global" next="hang_up"/>
  <recv request="NONE"/>
  <label id="talk"/>
  <pause variable="pause" next="reinvite" test="will_reinvite"/>

  <label id="hang_up"/>
  <nop next="bye"><action><log message="hangs_up [call_id] [timestamp]"/></action></nop>
  <!-- From here on HANGUP and late responses, whose method is empty, have no effect. Behind the BYE this step would
       end its repetitions. -->
  <recv request="^(HANGUP)?$" regexp_match="true" optional="global" advance_state="false"/>
  <recv request="NONE"/>
  <label id="bye"/>
  <send retrans="500" start_txn="bye" ontimeout="failed">
    <![CDATA[
      BYE [next_url] SIP/2.0
      Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
      Call-ID: [call_id]
      CSeq: [cseq] BYE
      Max-Forwards: 70
      Content-Length: 0

    ]]>
  </send>
  <recv response="200" response_txn="bye" optional="true" next="done">
    <action><log message="ended [call_id] [timestamp]"/></action>
  </recv>
  <recv response="481" response_txn="bye" optional="true" next="failed"/>
  <recv request="BYE"/>

  <label id="cut"/>
  <send next="done">
    <![CDATA[
      SIP/2.0 200 OK
      [last_Via:]
      [last_From:]
      [last_To:]
      Call-ID: [call_id]
      [last_CSeq:]
      Content-Length: 0

    ]]>
    <action><log message="cut [call_id] [timestamp] [last_cseq_number] [last_From:] [last_To:]"/></action>
  </send>

  <label id="refused"/>
  <send next="done">
    <![CDATA[
      ACK sip:[service]@[remote_ip]:[remote_port] SIP/2.0
      [last_Via:]
      From: <sip:caller[call_number]@[local_ip]:[local_port]>;tag=[pid]c[call_number]
      To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
      Call-ID: [call_id]
      CSeq: 1 ACK
      Max-Forwards: 70
      Content-Length: 0

    ]]>
    <action><log message="refused [call_id] [timestamp]"/></action>
  </send>

  <label id="failed"/>
  <nop><action><log message="failed [call_id] [timestamp]"/></action></nop>
  <label id="done"/>
  <timewait milliseconds="1000"/>
</scenario>
