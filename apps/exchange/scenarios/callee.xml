<?xml version="1.0" encoding="UTF-8" ?>
<!DOCTYPE scenario SYSTEM "sipp.dtd">
<!-- The callee of a soak: see README.md. It rings for the time given with -d.

     While SIPp repeats a message it sends no other one, and only a later step ends the repeating. So each wait for an
     answer has its own steps for BYE and CANCEL. -->
<scenario name="callee">
  <label id="idle"/>
  <recv request="BYE|CANCEL" regexp_match="true" optional="true" next="unknown"/>
  <recv request="BYE" optional="global" next="told"/>
  <recv request="CANCEL" optional="global" next="cancelled"/>
  <recv request="INVITE" rrs="true">
    <action>
      <ereg regexp=".*" search_in="hdr" header="From:" assign_to="from"/>
      <ereg regexp=".*" search_in="hdr" header="To:" assign_to="to"/>
      <ereg regexp="[0-9]+" search_in="hdr" header="CSeq:" assign_to="cseq"/>
      <log message="rings [call_id] [timestamp] [$cseq] [$from] ;tag=[pid]s[call_number]"/>
    </action>
  </recv>
  <send>
    <![CDATA[
      SIP/2.0 180 Ringing
      [last_Via:]
      [last_From:]
      To:[$to];tag=[pid]s[call_number]
      Call-ID: [call_id]
      [last_CSeq:]
      Contact: <sip:callee@[local_ip]:[local_port]>
      Content-Length: 0

    ]]>
  </send>
  <pause/>

  <label id="accept"/>
  <nop>
    <action>
      <assignstr assign_to="via" value="[last_Via:]"/>
      <assignstr assign_to="cseq" value="[last_cseq_number]"/>
      <todouble assign_to="accepted" variable="cseq"/>
      <log message="accepts [call_id] [timestamp] [last_cseq_number] [last_From:] [last_To:]"/>
    </action>
  </nop>
  <label id="answer"/>
  <send retrans="500" ontimeout="no_ack">
    <![CDATA[
      SIP/2.0 200 OK
      [$via]
      [last_From:]
      To:[$to];tag=[pid]s[call_number]
      Call-ID: [call_id]
      CSeq: [$cseq] INVITE
      Contact: <sip:callee@[local_ip]:[local_port]>
      Content-Type: application/sdp
      Content-Length: [len]

      v=0
      o=callee 1 1 IN IP4 [local_ip]
      s=-
      c=IN IP4 [local_ip]
      t=0 0
      m=audio 6002 RTP/AVP 0
      a=rtpmap:0 PCMU/8000

    ]]>
  </send>
  <recv request="BYE" optional="true" next="told"/>
  <recv request="CANCEL" optional="true" next="too_late"/>
  <recv request="ACK"/>

  <!-- An INVITE is a repetition unless its CSeq is higher. -->
  <label id="talk"/>
  <recv request="ACK" optional="true" next="talk"/>
  <recv request="CANCEL" optional="true" next="too_late"/>
  <recv request="INVITE" next="talk" test="is_old">
    <action>
      <ereg regexp="[0-9]+" search_in="hdr" header="CSeq:" assign_to="text"/>
      <todouble assign_to="number" variable="text"/>
      <test assign_to="is_old" variable="number" compare="less_than_equal" variable2="accepted"/>
    </action>
  </recv>
  <nop next="accept"/>

  <!-- A CANCEL that crosses the 200 has no effect (RFC 3261, 9.2). That 200 may be lost, so it is still repeated. -->
  <label id="too_late"/>
  <send next="answer">
    <![CDATA[
      SIP/2.0 200 OK
      [last_Via:]
      [last_From:]
      To:[$to];tag=[pid]s[call_number]
      Call-ID: [call_id]
      [last_CSeq:]
      Content-Length: 0

    ]]>
  </send>

  <label id="cancelled"/>
  <send>
    <![CDATA[
      SIP/2.0 200 OK
      [last_Via:]
      [last_From:]
      To:[$to];tag=[pid]s[call_number]
      Call-ID: [call_id]
      [last_CSeq:]
      Content-Length: 0

    ]]>
    <action><log message="cancelled [call_id] [timestamp]"/></action>
  </send>
  <send retrans="500" ontimeout="done">
    <![CDATA[
      SIP/2.0 487 Request Terminated
      [last_Via:]
      [last_From:]
      To:[$to];tag=[pid]s[call_number]
      Call-ID: [call_id]
      CSeq: [$cseq] INVITE
      Content-Length: 0

    ]]>
  </send>
  <recv request="BYE" optional="true" next="told"/>
  <recv request="CANCEL" optional="true" next="cancelled"/>
  <recv request="ACK" next="done"/>

  <label id="unknown"/>
  <send next="idle">
    <![CDATA[
      SIP/2.0 481 Call Does Not Exist
      [last_Via:]
      [last_From:]
      [last_To:]
      Call-ID: [call_id]
      [last_CSeq:]
      Content-Length: 0

    ]]>
  </send>

  <!-- RFC 3261, 13.3.1.4 -->
  <label id="no_ack"/>
  <send retrans="500" ontimeout="done">
    <![CDATA[
      BYE [next_url] SIP/2.0
      Via: SIP/2.0/UDP [local_ip]:[local_port];branch=[branch]
      From:[$to];tag=[pid]s[call_number]
      To:[$from]
      Call-ID: [call_id]
      CSeq: 1 BYE
      Max-Forwards: 70
      Content-Length: 0

    ]]>
    <action><log message="callee_failed [call_id] [timestamp]"/></action>
  </send>
  <recv response="200" optional="true" next="done"/>
  <recv response="481" optional="true" next="done"/>
  <recv request="BYE"/>

  <label id="told"/>
  <send>
    <![CDATA[
      SIP/2.0 200 OK
      [last_Via:]
      [last_From:]
      [last_To:]
      Call-ID: [call_id]
      [last_CSeq:]
      Content-Length: 0

    ]]>
    <action><log message="told [call_id] [timestamp] [last_cseq_number] [last_From:] [last_To:]"/></action>
  </send>
  <label id="done"/>
  <timewait milliseconds="32000"/>
</scenario>
