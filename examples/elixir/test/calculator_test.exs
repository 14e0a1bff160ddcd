defmodule CalculatorTest do
  use ExUnit.Case

  test "the C program answers" do
    before = Calculator.add(0)
    assert Calculator.add(2) == before + 2
    assert Calculator.multiply(6, 7) == 42
  end

  test "the supervisor starts a program again that has ended" do
    Calculator.add(5)
    first = child()
    monitor = Process.monitor({:counter, Calculator.node_name()})
    os_pid = :erpc.call(Calculator.node_name(), :os, :getpid, [])
    {_, 0} = System.cmd("kill", ["-9", List.to_string(os_pid)])
    assert_receive {:DOWN, ^monitor, _, _, :noconnection}, 30_000
    wait_for_restart(first)
    assert Calculator.add(1) == 1
  end

  defp child do
    [{_, pid, _, _}] = Supervisor.which_children(Calculator.Supervisor)
    pid
  end

  defp wait_for_restart(old) do
    if child() in [old, :restarting] do
      Process.sleep(20)
      wait_for_restart(old)
    end
  end
end
