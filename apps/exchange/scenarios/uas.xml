<?xml version="1.0" encoding="UTF-8" ?>
<!DOCTYPE scenario SYSTEM "sipp.dtd">
<!-- A callee: rings, answers after the time given with -d, and waits for the BYE. If none comes within the time
     given with -recv_timeout, the call fails, with its Call-ID in the error log (-trace_err -error_file G). -->
<scenario name="uas">
  <recv request="INVITE"/>
  <send>
    <![CDATA[

      SIP/2.0 180 Ringing
      [last_Via:]
      [last_Record-Route:]
      [last_From:]
      [last_To:];tag=[pid]s[call_number]
      [last_Call-ID:]
      [last_CSeq:]
      Contact: <sip:callee@[local_ip]:[local_port]>
      Content-Length: 0

    ]]>
  </send>
  <pause/>
  <send retrans="500">
    <![CDATA[

      SIP/2.0 200 OK
      [last_Via:]
      [last_Record-Route:]
      [last_From:]
      [last_To:];tag=[pid]s[call_number]
      [last_Call-ID:]
      [last_CSeq:]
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
  <!-- A BYE that overtakes a lost ACK is in order. An ACK that never comes is not: the 200 is repeated until SIPp gives
       the call up. -->
  <!-- The INVITE once more: both answers were lost, and the second is about to be repeated. -->
  <label id="wait"/>
  <recv request="INVITE" optional="true" next="wait"/>
  <recv request="CANCEL" optional="true" next="too_late"/>
  <recv request="ACK" optional="true"/>
  <recv request="BYE"/>
  <send next="end">
    <![CDATA[

      SIP/2.0 200 OK
      [last_Via:]
      [last_Record-Route:]
      [last_From:]
      [last_To:]
      [last_Call-ID:]
      [last_CSeq:]
      Content-Length: 0

    ]]>
  </send>

  <!-- A CANCEL that crosses the 200 has no effect (RFC 3261, 9.2): the caller sends ACK and BYE. -->
  <label id="too_late"/>
  <send next="wait">
    <![CDATA[

      SIP/2.0 200 OK
      [last_Via:]
      [last_From:]
      [last_To:]
      [last_Call-ID:]
      [last_CSeq:]
      Content-Length: 0

    ]]>
  </send>
  <label id="end"/>
  <timewait milliseconds="1000"/>
</scenario>
